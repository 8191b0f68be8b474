/** Repairs the records in the draft, and finds the disks that they need. No I/O. */
import assert from 'node:assert/strict';
import { balancerRepairs } from '../../../balancer/restore-records.ts';
import { restoreCompute, type SavedFirmware, type Server, type VolumeDisk } from '../../../compute/port.ts';
import type { AdoptedDisk } from '../../../disk/port.ts';
import { repairRecords } from '../../../flow/repair-records.ts';
import type { RestoreDraft } from '../../../flow/restore-draft.ts';
import { identityRepairs } from '../../../identity/restore-records.ts';
import { type ImageContent, imageRepair } from '../../../image/restore-records.ts';
import { networkRepairs } from '../../../network/restore-records.ts';
import { oldestFirst } from '../../../table/transaction/collection.ts';
import { snapshots as snapshotKind } from '../../../volume/model/collections.ts';
import { volumeIdsIn, volumeRepairs } from '../../../volume/restore-records.ts';
import type { SavedDisk, SavedSnapshot, VolumeItem } from '../../items.ts';
import { bucketListTable } from '../../records/export-rows.ts';
import { noteLeftOut } from '../../records/left-out.ts';
import { recordKinds } from '../../records/saved-tables.ts';

export interface CapturedServer {
  readonly record: Server;
  readonly disks: readonly SavedDisk[];
  readonly firmware?: SavedFirmware;
}

/** What the backup has besides the records. */
export interface Captured {
  readonly servers: ReadonlyMap<string, CapturedServer>;
  readonly volumes: ReadonlyMap<string, VolumeItem>;
  readonly loneSnapshots?: readonly SavedSnapshot[];
  hasBucket(projectId: string, name: string): boolean;
}

export interface PlannedDisk extends Omit<AdoptedDisk, 'chunks'> {
  readonly id: string;
  /** The server or volume whose `chunks` part covers it. */
  readonly ownerId: string;
  /** The lone snapshots whose `chunks` parts cover the rest. */
  readonly otherOwnerIds?: readonly string[];
}

export interface RestorePlan {
  readonly servers: readonly Server[];
  readonly volumeCount: number;
  readonly disks: readonly PlannedDisk[];
  readonly imageContents: readonly ImageContent[];
}

/** The volume's own disk, and the earlier ones that only its snapshots still use. */
const disksOfVolume = (
  { volume, disk, snapshots }: VolumeItem,
  keptSnapshots: ReadonlySet<string>,
): PlannedDisk[] => {
  const byDisk = Map.groupBy(
    snapshots.filter(({ record }) => keptSnapshots.has(record.id)),
    ({ record }) => record.ref.diskId,
  );
  return [...new Set([disk.id, ...byDisk.keys()])].map((id) => ({
    id,
    ownerId: volume.id,
    current: id === disk.id ? disk.disk : null,
    snapshots: (byDisk.get(id) ?? []).map((saved) => ({ id: saved.record.ref.snapshotId, disk: saved.disk })),
  }));
};

/** Adds each to its disk. One disk may have the snapshots of several projects. */
const withLoneSnapshots = (disks: readonly PlannedDisk[], lone: readonly SavedSnapshot[]): PlannedDisk[] => {
  const byId = new Map(disks.map((disk) => [disk.id, disk]));
  for (const { record, disk } of lone.toSorted((a, b) => oldestFirst(a.record, b.record))) {
    const [id, snapshot] = [record.ref.diskId, { id: record.ref.snapshotId, disk }];
    const old = byId.get(id);
    if (!old) byId.set(id, { id, ownerId: record.id, current: null, snapshots: [snapshot] });
    else if (!old.snapshots.some((each) => each.id === snapshot.id))
      byId.set(id, {
        ...old,
        snapshots: [...old.snapshots, snapshot],
        otherOwnerIds: [...(old.otherOwnerIds ?? []), record.id],
      });
  }
  return [...byId.values()];
};

export const planRestore = async (
  draft: RestoreDraft,
  captured: Captured,
  keepsStopped: boolean,
): Promise<RestorePlan> => {
  const volumeIds = volumeIdsIn(draft);
  const volumes = new Map([...captured.volumes].filter(([id]) => volumeIds.has(id)));
  const restored = restoreCompute(draft, {
    keepsStopped,
    captureOf(serverId) {
      const found = captured.servers.get(serverId);
      return found && { ...found, diskIds: found.disks.map(({ id }) => id) };
    },
    diskOfVolume(volumeId, serverId) {
      const item = volumes.get(volumeId);
      return (item?.serverId ?? serverId) === serverId ? item?.disk.id : undefined;
    },
  });
  const servers = restored.map(({ server }) => server);
  const byId = new Map(servers.map((server) => [server.id, server]));
  for (const [id, { record }] of captured.servers)
    if (!byId.has(id))
      draft.note('repaired', 'server', record, 'Dropped, because it was deleted during the backup.');
  for (const [id, { volume }] of captured.volumes)
    if (!volumes.has(id))
      draft.note('repaired', 'volume', volume, 'Dropped, because it was deleted during the backup.');

  const attached = new Map<string, VolumeDisk & { readonly serverId: string }>();
  for (const { id: serverId, disks = [] } of servers)
    for (const disk of disks)
      if (disk.storage === 'volume') attached.set(disk.volumeId, { ...disk, serverId });
  const { loneSnapshots = [] } = captured;
  const refs = new Map(
    [...loneSnapshots, ...volumes.values().flatMap(({ snapshots }) => snapshots)].map(({ record }) => [
      record.id,
      record.ref,
    ]),
  );
  const ofVolumes = volumeRepairs(draft, {
    hasBucket: captured.hasBucket,
    refOf: (snapshotId) => refs.get(snapshotId),
    diskOf(volumeId) {
      const item = volumes.get(volumeId);
      return item && { diskId: item.disk.id, sizeGib: item.volume.sizeGib };
    },
    attachmentOf(volumeId) {
      const disk = attached.get(volumeId);
      if (!disk) return undefined;
      const { attachmentId: id, serverId, device, deleteOnTermination, isReadOnly = false } = disk;
      return { id, serverId, device, deleteOnTermination, isReadOnly };
    },
  });
  const hasServer = (serverId: string): boolean => Boolean(byId.get(serverId)?.disks?.length);
  const imageContents: ImageContent[] = [];
  await repairRecords(draft, recordKinds, [
    ...ofVolumes,
    ...(await networkRepairs(draft, hasServer)),
    ...balancerRepairs(draft),
    ...identityRepairs(draft),
    imageRepair(draft, imageContents),
  ]);
  const keptSnapshots = new Set(draft.list(snapshotKind.table).map(({ sortKey }) => sortKey));

  for (const { partitionKey: projectId, sortKey: name } of draft.list(bucketListTable))
    if (!captured.hasBucket(projectId, name))
      draft.leaveOut(
        'bucket',
        { id: `${projectId}/${name}` },
        'It is not among the buckets that were backed up.',
      );
  draft.take(bucketListTable);
  noteLeftOut(draft);

  const ownDisks = restored.flatMap(({ server, adopted }) =>
    [...adopted].map(([id, savedId]): PlannedDisk => {
      const saved = captured.servers.get(server.id)?.disks.find((disk) => disk.id === savedId);
      assert(saved, `disk ${savedId} was captured`);
      return { id, ownerId: server.id, current: saved.disk, snapshots: [] };
    }),
  );
  return {
    servers,
    volumeCount: volumeIds.size,
    disks: withLoneSnapshots(
      [...ownDisks, ...[...volumes.values()].flatMap((item) => disksOfVolume(item, keptSnapshots))],
      loneSnapshots.filter(({ record }) => keptSnapshots.has(record.id)),
    ),
    imageContents,
  };
};
