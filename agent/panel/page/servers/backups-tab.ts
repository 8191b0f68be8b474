/** The backups that hold a server, and its restores. */

import type { ShownRestore } from '../../../../proto/rest/cluster/backup-restore.ts';
import { restoreResult } from '../../../../proto/restore-result.ts';
import { cluster } from '../api.ts';
import { outcome } from '../backups/backup.ts';
import { type Contents, openRestore } from '../backups/restore-form.ts';
import { resultBanners } from '../backups/result.ts';
import { setQuery, useQuery } from '../router.ts';
import { hasRole } from '../session.ts';
import { dateTime, timeAgo } from '../ui/format.ts';
import { type Children, element, html } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { banner, card, lines, link, mono, whenLoaded } from '../ui/parts.ts';
import type { Server } from './server.ts';

const restoreCard = (restore: ShownRestore): Children => {
  const { as, name, status, progress, warnings, items = [] } = restore;
  const newId = items.find(({ kind }) => kind === 'server')?.newId;
  const notes = [progress?.step, progress?.waitingFor, ...warnings];
  const copy = newId ? link(as ?? name, 'servers', newId) : (as ?? name);
  return card(
    'Restore',
    [lines([copy, ...notes.filter(Boolean)]), resultBanners(restoreResult(restore))],
    outcome(status),
  );
};

/** Members have no page of restores. */
const Restore = ({ id }: { readonly id: string }): Children =>
  whenLoaded(
    useLive(() => cluster.call('GET /restores/:id', { id }), { inputs: [id] }),
    ({ restore }) => restoreCard(restore),
  );

export const Backups = ({
  server: { id, name, tenant_id: projectId },
}: {
  readonly server: Server;
}): Children => {
  // This reads from every backup, which a provider may charge for.
  const live = useLive(
    () => cluster.call('GET /backup-contents', { query: { server: id, project: projectId } }),
    { periodMs: Infinity },
  );
  const restoreId = useQuery().get('restore');
  const restoreFrom = (contents: Contents): Promise<void> =>
    openRestore({ kind: 'server', id, name, projectId }, {}, contents, [], (restore) =>
      setQuery({ restore }),
    );
  return [
    restoreId && element(Restore, { id: restoreId }),
    live.value?.warnings.map((text) => banner('warning', text)),
    list<Contents['backups'][number]>({
      live: select(live, ({ backups }) => backups),
      noun: 'backups',
      isPart: true,
      keyOf: byId,
      sort: '-Taken',
      columns: [
        {
          title: 'Taken',
          value: ({ startedAtMs }) => new Date(startedAtMs).toISOString(),
          cell: ({ startedAtMs }) => dateTime(startedAtMs),
        },
        { title: 'Age', cell: ({ startedAtMs }) => timeAgo(startedAtMs) },
        {
          title: 'Status',
          cell: ({ isComplete }) => outcome(isComplete === false ? 'incomplete' : 'complete'),
        },
        { title: 'ID', cell: (backup) => mono(backup.id) },
      ],
      actions: (backup) => [
        { label: 'Restore', run: () => live.value && restoreFrom({ ...live.value, backup: backup.id }) },
      ],
      empty: {
        icon: 'archive',
        title: 'No backup holds this server',
        text: hasRole('auditor')
          ? html`The ${link('backup targets', 'backup-targets')} say what is backed up, and when.`
          : 'An admin decides what is backed up, and when. You can take snapshots yourself.',
      },
    }),
  ];
};
