/** The health of the cluster: what is wrong, and what to do about it. */
import { type Finding, findingsIn } from '../../../../proto/finding.ts';
import { replicationText } from '../../../../proto/replication-text.ts';
import type { Health } from '../../../../proto/rest/cluster/upkeep.ts';
import { cluster } from '../api.ts';
import { findingSection, manualLink } from '../manual.ts';
import { count, plural } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { banner, link, tile, whenLoaded } from '../ui/parts.ts';
import { idPattern, type Known, useNames } from './event-names.ts';

const summaries = {
  yellow: ['warning', 'The cluster works, but needs attention.', 'All data can be read and written.'],
  red: ['bad', 'Some data has lost its quorum.', 'Requests for it fail until enough hosts are back.'],
} as const;

type Summary = readonly [tone: 'good' | 'warning' | 'bad', title: string, text: string];

const showHealth = async (): Promise<Health & { readonly summary: Summary }> => {
  const { health } = await cluster.call('GET /health');
  if (health.status !== 'green') return { ...health, summary: summaries[health.status] };
  const { layout } = await cluster.call('GET /layout');
  return { ...health, summary: ['good', 'The cluster is healthy.', replicationText(layout.replicas)] };
};

const severities = { critical: 'Critical', warning: 'Warning', info: 'Info' } as const;

type Names = ReadonlyMap<string, Known> | undefined;

/** An id stays in a command, which needs it. */
const withNames = (text: string, names: Names): string =>
  text
    .split(/("shoal [^"]*")/)
    .map((part, at) => (at % 2 ? part : part.replace(idPattern, (id) => names?.get(id)?.name ?? id)))
    .join('');

const target = ({ code, subject: { type, id, name } }: Finding, names: Names): Children => {
  if (type === 'backup-target' && name) return link(name, 'backup-targets', name);
  if (code.startsWith('BACKUP_')) return link('Backups', 'backup-targets');
  if (code.startsWith('ALERTS_')) return link('Alerts', 'alerts');
  if (code.startsWith('GUESTS_WAIT_')) return link('Rebalance', 'rebalance');
  if (code === 'CERTIFICATE_PROBLEM') return link('Certificates', 'certificates');
  if (type === 'host' && name) return link(name, 'hosts', name);
  if (type === 'server' && id) return link(name ?? names?.get(id)?.name ?? 'Server', 'servers', id);
  if (type === 'project') return link('Projects', 'projects');
  return type === 'layout' ? link('Data placement', 'layout') : link('Hosts', 'hosts');
};

const nextStepOf = ({ code, nextStep }: Finding): Children =>
  html`${nextStep} ${manualLink('Manual', findingSection(code))}`;

const useFindingNames = (findings: readonly string[] = []): Names =>
  useNames(
    findings.filter((text) => text.match(idPattern)).map((text) => ({ action: 'server', target: text })),
  );

const findingsShownMax = 3;

/** For the overview: the state, and the worst findings. */
export const HealthNotice = (): Children => {
  const live = useLive(showHealth, { periodMs: 10_000 });
  const worst = live.value?.findings.slice(0, findingsShownMax) ?? [];
  const names = useFindingNames(worst);
  return whenLoaded(live, ({ summary, findings }) => {
    const [tone, title, text] = summary;
    return banner(
      tone,
      html`<strong>${title}</strong> ${worst.length === 0 ? text : link(`See ${plural(findings.length, 'finding')}`, 'health')}
        ${worst.map((finding) => html`<div>${withNames(finding, names)}</div>`)}`,
    );
  });
};

export const HealthPage = (): Children => {
  const live = useLive(showHealth);
  const names = useFindingNames(live.value?.findings);
  return page(
    { title: 'Health' },
    whenLoaded(live, (health) => {
      const [tone, title, text] = health.summary;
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
            { title: 'Finding', value: ({ text }) => withNames(text, names) },
            { title: 'Next step', cell: nextStepOf },
            { title: 'Go to', cell: (finding) => target(finding, names) },
          ],
          empty: {
            icon: 'check',
            title: 'No findings',
            text: 'A problem appears here with its next step.',
          },
        }),
        health.advice?.map((each) => banner('neutral', html`${each.text}. ${nextStepOf(each)}`)),
      ];
    }),
  );
};
