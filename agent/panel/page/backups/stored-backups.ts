/** The backups at one target, and the verification of one of them. */
import type { Answer } from '../../../../proto/client/port.ts';
import type { Verification } from '../../../../proto/rest/cluster/backup-target.ts';
import { cluster } from '../api.ts';
import { ignoreNotFound } from '../call.ts';
import { href, navigate } from '../router.ts';
import type { Action } from '../ui/action.ts';
import { bytes, dateTime, plural } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { badge, banner, lines, twoLines } from '../ui/parts.ts';
import { outcome } from './backup.ts';

type Backup = Answer<'cluster', 'GET /backup/targets/:target/backups'>['backups'][number];

/** Each listing is a request to the target, which a provider may charge for. */
const listPeriodMs = 300_000;

const verificationBanner = ({
  state,
  readBytes,
  totalBytes,
  damagedObjects,
  errors,
  result,
}: Verification): Children => {
  if (state === 'intact')
    return (
      result?.isComplete === false &&
      banner(
        'bad',
        html`<strong>The last verification found an incomplete backup.</strong> ${lines(result.missing)}`,
      )
    );
  if (state === 'running')
    return banner(
      'busy',
      `Verifying a backup: ${bytes(readBytes)}${totalBytes ? ` of ${bytes(totalBytes)}` : ''} read.`,
    );
  const found =
    state === 'failed' ? 'could not be finished' : `found ${plural(damagedObjects, 'damaged object')}`;
  return banner('bad', html`<strong>The last verification ${found}.</strong> ${lines(errors)}`);
};

const backupActions = (target: string, { id, clusterId, isOwn, isPinned }: Backup): Action[] => [
  {
    label: 'Restore from it',
    run: () =>
      navigate(
        `${href('backup-contents')}?${new URLSearchParams({ target, backup: id, ...(!isOwn && { cluster: clusterId }) })}`,
      ),
  },
  {
    label: 'Verify',
    role: 'operator',
    run: () => cluster.call('POST /backup/targets/:target/verification', { target, body: { backupId: id } }),
  },
  {
    label: isPinned ? 'Unpin' : 'Pin, so that it does not expire',
    role: 'operator',
    when: isOwn,
    run: () =>
      cluster.call('PATCH /backup/targets/:target/backups/:backup', {
        target,
        backup: id,
        body: { isPinned: !isPinned },
      }),
  },
];

export const StoredBackups = ({
  target,
  lastRunId,
}: {
  readonly target: string;
  readonly lastRunId: string | undefined;
}): Children => {
  const verification = useLive(() =>
    cluster.call('GET /backup/targets/:target/verification', { target }).catch(ignoreNotFound),
  ).value?.verification;
  const live = useLive(() => cluster.call('GET /backup/targets/:target/backups', { target }), {
    periodMs: listPeriodMs,
    inputs: [lastRunId, verification?.endedAtMs],
  });
  return [
    verification && verificationBanner(verification),
    live.value?.unreadable.map(({ id, error }) => banner('bad', `Cannot read backup ${id}: ${error}`)),
    list<Backup>({
      live: select(live, ({ backups }) => backups),
      noun: 'backups',
      isPart: true,
      keyOf: ({ clusterId, id }) => `${id} ${clusterId}`,
      sort: '-Taken',
      columns: [
        {
          title: 'Taken',
          value: ({ startedAtMs }) => new Date(startedAtMs).toISOString(),
          cell: ({ id, startedAtMs, isPinned, isOwn, isDrill, clusterName }) =>
            twoLines(
              html`<time>${dateTime(startedAtMs)}</time> ${isPinned && badge('Pinned')}`,
              isOwn ? id : `${id}, by ${isDrill ? 'a drill of' : 'the cluster'} ${clusterName}`,
            ),
        },
        { title: 'State', value: ({ state }) => state, cell: ({ state }) => outcome(state) },
        { title: 'Warnings', cell: ({ warnings }) => html`<div class="long">${lines(warnings)}</div>` },
        {
          title: 'Size',
          isNumeric: true,
          value: ({ totalBytes }) => totalBytes ?? 0,
          cell: ({ totalBytes }) => (totalBytes === null ? '' : bytes(totalBytes)),
        },
      ],
      actions: (backup) => backupActions(target, backup),
      empty: {
        icon: 'archive',
        title: 'No backups yet',
        text: 'A backup appears here when its run has ended.',
      },
    }),
  ];
};
