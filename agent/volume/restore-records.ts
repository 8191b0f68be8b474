/** Block Storage's part of a restore: ends all jobs, and makes the records agree with the disks and the servers. */
import type { SnapshotRef } from '../disk/port.ts';
import type { RestoreDraft } from '../flow/restore-draft.ts';
import { backups, snapshots, volumes } from './model/collections.ts';
import type { Attachment, BackupRecord, SnapshotRecord, VolumeRecord } from './records.ts';

const store = 'block-storage';

/** What the backup has besides the records. */
export interface VolumeFacts {
  /** The volume's disk, as it was captured. */
  diskOf(volumeId: string): { readonly diskId: string; readonly sizeGib: number } | undefined;
  refOf(snapshotId: string): SnapshotRef | undefined;
  /** What the restored servers say. */
  attachmentOf(
    volumeId: string,
  ): Pick<Attachment, 'id' | 'serverId' | 'device' | 'deleteOnTermination' | 'isReadOnly'> | undefined;
  hasBucket(projectId: string, name: string): boolean;
}

export const volumeIdsIn = (draft: RestoreDraft): Set<string> =>
  new Set(draft.list(`${store}.volume`).map(({ sortKey }) => sortKey));

const attachmentFor = (draft: RestoreDraft, volume: VolumeRecord, facts: VolumeFacts): Attachment | null => {
  const [old, wanted] = [volume.attachment, facts.attachmentOf(volume.id)];
  if (!wanted) {
    // A client's attachment is only a record, which that client ends.
    if (old?.owner === 'client') return old;
    if (old) draft.note('repaired', 'volume', volume, 'Detached, because no restored server has it.');
    return null;
  }
  if (old?.id !== wanted.id)
    draft.note(
      'repaired',
      'volume',
      volume,
      `Attached to server ${wanted.serverId}, which had it when it was saved.`,
    );
  const atMs = draft.runtime.clock.wallMs();
  const times = { createdAtMs: old?.createdAtMs ?? atMs, attachedAtMs: old?.attachedAtMs ?? atMs };
  return { ...wanted, ...times, owner: 'compute', status: 'attached', hostName: null };
};

const restoredVolume = (draft: RestoreDraft, volume: VolumeRecord, facts: VolumeFacts): VolumeRecord => {
  const disk = facts.diskOf(volume.id);
  if (!disk) {
    draft.note('missing', 'volume', volume, 'The backup has none of its data. It is in error.');
    return { ...volume, state: 'error', diskId: null, attachment: null, transfer: null };
  }
  const isInterrupted = volume.state !== null && !volume.state.startsWith('error');
  if (isInterrupted || disk.diskId !== volume.diskId || disk.sizeGib !== volume.sizeGib)
    draft.note(
      'repaired',
      'volume',
      volume,
      'It was being changed, and is as it was when its data was saved.',
    );
  const attachment = attachmentFor(draft, volume, facts);
  return {
    ...volume,
    ...disk,
    attachment,
    ...(attachment && { transfer: null }),
    ...(isInterrupted && { state: null }),
  };
};

const restoredBackup = (draft: RestoreDraft, backup: BackupRecord, isUsable: boolean): BackupRecord => {
  if (isUsable) return { ...backup, status: 'available' };
  if (backup.status === 'error') return { ...backup, archive: null, parentId: null };
  const failReason = `The backup of the cloud lacks its objects, in the container ${backup.container}.`;
  draft.note('missing', 'volume backup', backup, `${failReason} It is in error.`);
  return { ...backup, status: 'error', failReason, archive: null, parentId: null };
};

/** Returns the ids of the snapshots that stay. */
export const restoreVolumes = async (draft: RestoreDraft, facts: VolumeFacts): Promise<Set<string>> => {
  const tx = draft.transaction(store);
  const volumeIds = volumeIdsIn(draft);
  for (const volume of draft.take<VolumeRecord>(`${store}.volume`))
    await volumes.restore(tx, restoredVolume(draft, volume, facts));

  const kept = new Set<string>();
  for (const snapshot of draft.take<SnapshotRecord>(`${store}.snapshot`)) {
    const ref = facts.refOf(snapshot.id) ?? null;
    if (!ref && !volumeIds.has(snapshot.volumeId)) {
      draft.note(
        'missing',
        'snapshot',
        snapshot,
        'Dropped, because the backup has neither its data nor its volume.',
      );
      continue;
    }
    if (!ref && snapshot.status !== 'error')
      draft.note('missing', 'snapshot', snapshot, 'The backup has none of its data. It is in error.');
    await snapshots.restore(tx, { ...snapshot, ref, status: ref ? 'available' : 'error' });
    kept.add(snapshot.id);
  }

  const byId = new Map(draft.take<BackupRecord>(`${store}.backup`).map((backup) => [backup.id, backup]));
  const isUsable = (backup: BackupRecord | undefined): boolean =>
    !!backup?.archive &&
    ['available', 'restoring'].includes(backup.status) &&
    facts.hasBucket(backup.archive.folder.projectId, backup.archive.folder.container) &&
    (backup.parentId === null || isUsable(byId.get(backup.parentId)));
  for (const backup of byId.values())
    await backups.restore(tx, restoredBackup(draft, backup, isUsable(backup)));
  return kept;
};
