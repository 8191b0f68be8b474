/** The health of the cluster: what is wrong, and what to do about it. */
import type { Health } from '../../../../proto/rest/cluster/upkeep.ts';
import { all, cluster } from '../api.ts';
import { count, plural } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { banner, link, tile, whenLoaded } from '../ui/parts.ts';
import { adviceFor } from './advice.ts';
import { listHosts } from './host.ts';

const showHealth = (): Promise<Health> => cluster.get('/health', 'health');

const summaries = {
  green: ['good', 'The cluster is healthy.', 'All data is fully replicated.'],
  yellow: ['warning', 'The cluster works, but needs attention.', 'All data can be read and written.'],
  red: ['bad', 'Some data has lost its quorum.', 'Requests for it fail until enough hosts are back.'],
} as const;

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
    whenLoaded(
      useLive(() => all({ health: showHealth(), hosts: listHosts() })),
      ({ health, hosts }) => {
        const [tone, title, text] = summaries[health.status];
        const names = new Set(hosts.map(({ name }) => name));
        const target = (finding: string): Children => {
          const host = finding.split(/[\s,:]+|\.\s/).find((word) => names.has(word));
          const { link: fallback } = adviceFor(finding);
          return host ? link(host, 'hosts', host) : html`<a href=${fallback.href}>${fallback.label}</a>`;
        };
        return [
          banner(tone, html`<strong>${title}</strong> ${text}`),
          html`<div class="tiles">
          ${tile(link('Hosts alive', 'hosts'), html`${health.hosts.alive} <small>of ${health.hosts.total}</small>`)}
          ${tile(link('Layout', 'layout'), health.layout.paused ? 'Paused' : health.layout.settled ? 'Settled' : 'Rebalancing')}
          ${tile(link('Waiting for repair', 'layout'), count(health.repair.queued))}
          ${tile(link('Damaged chunks', 'layout'), count(health.repair.damaged))}
        </div>`,
          list<string>({
            live: { value: [...new Set(health.findings)] },
            noun: 'findings',
            isPart: true,
            keyOf: String,
            // The API lists the worst first.
            sort: '',
            columns: [
              { title: 'Finding', value: String },
              { title: 'Next step', cell: (finding) => adviceFor(finding).step },
              { title: 'Go to', cell: target },
            ],
            empty: {
              icon: 'check',
              title: 'No findings',
              text: 'There is nothing to do. A problem appears here with its next step.',
            },
          }),
        ];
      },
    ),
  );
