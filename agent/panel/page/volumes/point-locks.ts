/** Locks on snapshots, and the deleted servers and volumes that live on in theirs. */

import type { LockedPoints, RestorePoint } from '../../../../proto/rest/cluster/rewind.ts';
import { discards } from '../../../../proto/rest/discards.ts';
import { cluster } from '../api.ts';
import { showResult } from '../backups/result.ts';
import { session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { openForm } from '../ui/form.ts';
import { dateTime, toMs, words } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import type { Column } from '../ui/table.ts';

type Owner = Pick<LockedPoints, 'kind' | 'id'>;
type Orphan = RestorePoint & { readonly owner: LockedPoints };

export const lockColumn: Column<RestorePoint> = {
  title: 'Locked until',
  value: ({ lockedUntil }) => (lockedUntil ? toMs(lockedUntil) : 0),
  cell: ({ lockedUntil }) => lockedUntil && dateTime(lockedUntil),
};

export const lockActions = ({ kind, id }: Owner, { id: pointId, ...point }: RestorePoint): Action[] => [
  {
    label: point.lockedUntil ? 'Lengthen lock' : 'Lock',
    run: () =>
      openForm(`Lock the snapshot of ${dateTime(point.takenAt)}`, {
        fields: [
          {
            name: 'time',
            label: 'For',
            value: '7d',
            hint: "Up to 90d. Nothing deletes it meanwhile, and only the cloud's admin can end the lock.",
          },
        ],
        submitLabel: 'Lock',
        submit: ({ time = '' }) =>
          cluster.call(`PUT /${kind}s/:id/restore-points/:pointId/lock`, {
            id,
            pointId,
            body: { for: time },
          }),
      }),
  },
  destructive(
    'Unlock',
    `the snapshot of ${dateTime(point.takenAt)}`,
    discards[kind === 'server' ? 'cluster.unlockServerPoint' : 'cluster.unlockVolumePoint'],
    () => cluster.call(`DELETE /${kind}s/:id/restore-points/:pointId/lock`, { id, pointId }),
    { role: 'admin', when: Boolean(point.lockedUntil) },
  ),
];

const recoverAction = ({ owner: { kind, id, name }, ...point }: Orphan): Action => ({
  label: `Make a new ${kind}`,
  run: () =>
    openForm(`New ${kind} from ${dateTime(point.takenAt)}`, {
      fields: [{ name: 'as', label: 'Name', value: name }],
      submitLabel: 'Create',
      async submit({ as = '' }) {
        const body = { to: point.id, as, ...(kind === 'server' && { newInstance: true }) };
        const { notes } = await cluster.call(`POST /${kind}s/:id/rewind`, { id, body });
        showResult(`Creating ${as}.`, notes);
      },
    }),
});

/** Nothing unless there are some. */
export const OrphanedPoints = ({ kind }: Pick<Owner, 'kind'>): Children => {
  const live = useLive(
    async () => {
      const project = session().project.id;
      const { locked } = await cluster.call('GET /projects/:project/locked-points', { project });
      return locked
        .filter((owner) => owner.isDeleted && owner.kind === kind)
        .flatMap((owner) => owner.points.map((point) => ({ ...point, owner })));
    },
    { periodMs: 30_000 },
  );
  if (!live.value?.length) return false;
  const title = `Locked snapshots of deleted ${kind}s`;
  return section(
    title,
    [],
    list<Orphan>({
      live,
      noun: 'snapshots',
      isPart: true,
      keyOf: (point) => point.id,
      sort: '-Taken',
      columns: [
        { title: words(kind), value: ({ owner }) => owner.name || owner.id },
        { title: 'Taken', value: (point) => toMs(point.takenAt), cell: (point) => dateTime(point.takenAt) },
        lockColumn,
      ],
      actions: (point) => [recoverAction(point), ...lockActions(point.owner, point)],
      empty: { icon: 'clock', title, text: 'There are none.' },
    }),
  );
};
