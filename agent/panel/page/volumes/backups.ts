/** Backups of volumes. */
import { discards } from '../../../../proto/rest/discards.ts';
import { all, cinder } from '../api.ts';
import { destructive } from '../ui/action.ts';
import { nameOf } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { copyColumns } from './copy-columns.ts';
import { listVolumes, type VolumeCopy, volumeTabs } from './volume.ts';
import { openCreateFrom } from './volume-actions.ts';

export const BackupsPage = (): Children => {
  const live = useLive(() => all({ backups: cinder.list('GET /backups/detail'), volumes: listVolumes() }));
  return page(
    { title: 'Volumes', tabs: volumeTabs },
    list<VolumeCopy>({
      live: select(live, ({ backups }) => backups),
      noun: 'backups',
      keyOf: byId,
      sort: '-Created',
      columns: copyColumns(live.value?.volumes ?? []),
      actions: (backup) => [
        {
          label: 'Restore to a new volume',
          when: backup.status === 'available',
          run: () => openCreateFrom(backup, 'backup_id'),
        },
        destructive('Delete', nameOf(backup), discards['volume.deleteBackup'], () =>
          cinder.call('DELETE /backups/:id', { id: backup.id }),
        ),
      ],
      empty: {
        icon: 'volume',
        title: 'No backups',
        text: "Choose “Back up” in a volume's menu. Unlike a snapshot, a backup outlives its volume.",
      },
    }),
  );
};
