/** Snapshots of volumes. */
import { discards } from '../../../../proto/rest/discards.ts';
import { all, cinder, inProject } from '../api.ts';
import { destructive } from '../ui/action.ts';
import { nameOf } from '../ui/format.ts';
import { type Children, element } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { copyColumns } from './copy-columns.ts';
import { listVolumes, projectOf, type Volume, type VolumeCopy, volumeTabs } from './volume.ts';
import { openCreateFrom } from './volume-actions.ts';

export const SnapshotList = ({ volume: only }: { readonly volume?: Volume }): Children => {
  const projectId = only && projectOf(only);
  const live = useLive(() =>
    all({
      snapshots: cinder.list('GET /snapshots/detail', {
        query: { ...inProject(projectId), volume_id: only?.id },
      }),
      volumes: listVolumes(projectId),
    }),
  );
  const { snapshots = [], volumes = [] } = live.value ?? {};
  // The API reverts only a detached volume, to its latest snapshot, which it lists first.
  const mayRevert = ({ id, volume_id, size }: VolumeCopy): boolean =>
    snapshots.find((each) => each.volume_id === volume_id)?.id === id &&
    volumes.some(
      (volume) => volume.id === volume_id && volume.status === 'available' && volume.size === size,
    );
  return list<VolumeCopy>({
    live: select(live, () => snapshots),
    noun: 'snapshots',
    isPart: only !== undefined,
    keyOf: byId,
    sort: '-Created',
    columns: copyColumns(volumes),
    actions: (snapshot) => [
      {
        label: 'Create volume',
        when: snapshot.status === 'available',
        run: () => openCreateFrom(snapshot, 'snapshot_id'),
      },
      destructive(
        'Revert',
        `to ${nameOf(snapshot)}`,
        discards['volume.actOnVolume:revert'],
        () =>
          cinder.call('POST /volumes/:id/action', {
            id: snapshot.volume_id,
            body: { revert: { snapshot_id: snapshot.id } },
          }),
        { when: mayRevert(snapshot) },
      ),
      destructive('Delete', nameOf(snapshot), discards['volume.deleteSnapshot'], () =>
        cinder.call('DELETE /snapshots/:id', { id: snapshot.id }),
      ),
    ],
    empty: {
      icon: 'volume',
      title: 'No snapshots',
      text: "Choose “Take snapshot” in a volume's menu to keep its current state.",
    },
  });
};

export const SnapshotsPage = (): Children =>
  page({ title: 'Volumes', tabs: volumeTabs }, element(SnapshotList, {}));
