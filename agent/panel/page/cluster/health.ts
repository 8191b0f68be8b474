/** The health of the cluster: what is wrong, and what to do about it. */
import { type Finding, findingsIn } from '../../../../proto/finding.ts';
import type { Health } from '../../../../proto/rest/cluster/upkeep.ts';
import { cluster } from '../api.ts';
import { count, plural } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { banner, link, tile, whenLoaded } from '../ui/parts.ts';

const showHealth = (): Promise<Health> => cluster.call('GET /health').then(({ health }) => health);

const summaries = {
  green: ['good', 'The cluster is healthy.', 'All data is fully replicated.'],
  yellow: ['warning', 'The cluster works, but needs attention.', 'All data can be read and written.'],
  red: ['bad', 'Some data has lost its quorum.', 'Requests for it fail until enough hosts are back.'],
} as const;

const severities = { critical: 'Critical', warning: 'Warning', info: 'Info' } as const;

const target = ({ subject: { type, id, name } }: Finding): Children => {
  if (type === 'host' && name) return link(name, 'hosts', name);
  if (type === 'server' && id) return link(name ?? 'Server', 'servers', id);
  if (type === 'project') return link('Projects', 'projects');
  return type === 'layout' ? link('Data placement', 'layout') : link('Hosts', 'hosts');
};

/** For the overview. It shows nothing while all is well. */
export const HealthNotice = (): Children => {
  const { value: health } = useLive(showHealth, { periodMs: 10_000 });
  if (!health || health.status === 'green') return null;
  const [tone, title] = summaries[health.status];
  return banner(
    tone,
    html`<strong>${title}</strong> ${link(`See ${plural(health.findings.length, 'finding')}`, 'health')}`,
  );
};

export const HealthPage = (): Children =>
  page(
    { title: 'Health' },
    whenLoaded(useLive(showHealth), (health) => {
      const [tone, title, text] = summaries[health.status];
      return [
        banner(tone, html`<strong>${title}</strong> ${text}`),
        html`<div class="tiles">
          ${tile(link('Hosts alive', 'hosts'), html`${health.hosts.alive} <small>of ${health.hosts.total}</small>`)}
          ${tile(link('Layout', 'layout'), health.layout.paused ? 'Paused' : health.layout.settled ? 'Settled' : 'Rebalancing')}
          ${tile(link('Waiting for repair', 'layout'), count(health.repair.queued))}
          ${tile(link('Damaged chunks', 'layout'), count(health.repair.damaged))}
        </div>`,
        list<Finding>({
          live: { value: [...findingsIn(health)] },
          noun: 'findings',
          isPart: true,
          keyOf: ({ code, text }) => `${code} ${text}`,
          // The API lists the worst first.
          sort: '',
          columns: [
            { title: 'Severity', cell: ({ severity }) => severities[severity] },
            { title: 'Finding', value: ({ text }) => text },
            { title: 'Next step', cell: ({ nextStep }) => nextStep },
            { title: 'Go to', cell: target },
          ],
          empty: {
            icon: 'check',
            title: 'No findings',
            text:
              health.advice?.map(({ text, nextStep }) => `${text}. ${nextStep}`).join(' ') ||
              'There is nothing to do. A problem appears here with its next step.',
          },
        }),
      ];
    }),
  );
