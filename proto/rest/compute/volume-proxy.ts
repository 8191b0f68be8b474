/** Nova's proxy for Block Storage. */
import { Type } from 'typebox';
import { Count, call, Flag, lastProxyVersion, Text, Wrapped } from './schema.ts';

/** `/os-volumes/` names a volume without an id, and is not the list. */
const reading = { until: lastProxyVersion, exact: true };
const deleting = { until: lastProxyVersion, status: 202 };
const labels = { display_name: Type.Optional(Text), display_description: Type.Optional(Text) };

const CreateVolume = Wrapped('volume', {
  ...labels,
  size: Count(1),
  volume_type: Type.Optional(Text),
  snapshot_id: Type.Optional(Text),
  availability_zone: Type.Optional(Text),
  metadata: Type.Optional(Type.Record(Type.String(), Text)),
});
const CreateSnapshot = Wrapped('snapshot', { ...labels, volume_id: Text, force: Type.Optional(Flag) });

export const volumeProxyRoutes = {
  listVolumes: call('listVolumes', 'GET /os-volumes', 'project', reading),
  listVolumesDetail: call('listVolumesDetail', 'GET /os-volumes/detail', 'project', reading),
  showVolume: call('showVolume', 'GET /os-volumes/:id', 'project', reading),
  createVolume: call('createVolume', 'POST /os-volumes', 'member', { ...reading, body: CreateVolume }),
  deleteVolume: call('deleteVolume', 'DELETE /os-volumes/:id', 'member', deleting),
  listSnapshots: call('listSnapshots', 'GET /os-snapshots', 'project', reading),
  listSnapshotsDetail: call('listSnapshotsDetail', 'GET /os-snapshots/detail', 'project', reading),
  showSnapshot: call('showSnapshot', 'GET /os-snapshots/:id', 'project', reading),
  createSnapshot: call('createSnapshot', 'POST /os-snapshots', 'member', {
    ...reading,
    body: CreateSnapshot,
  }),
  deleteSnapshot: call('deleteSnapshot', 'DELETE /os-snapshots/:id', 'member', deleting),
} as const;
