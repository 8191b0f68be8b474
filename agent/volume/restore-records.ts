/** Block Storage's part of a restore: ends all jobs, and makes the records agree with the disks and the servers. */
import type { SnapshotRef } from '../disk/port.ts';
import { type Repair, repair } from '../flow/repair-records.ts';
import type { RestoreDraft } from '../flow/restore-draft.ts';
import { backups, snapshots, volumes } from './model/collections.ts';
import type { Attachment, BackupRecord, VolumeRecord } from './records.ts';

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
  new Set(draft.list(volumes.table).map(({ sortKey }) => sortKey));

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
    const text = 'The backup has none of its data. It is in error.';
    if (volume.diskId && volume.state !== 'deleting') draft.note('missing', 'volume', volume, text);
    else draft.leaveOut('volume', volume, text);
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
  draft.leaveOut('volume backup', backup, `${failReason} It is in error.`);
  return { ...backup, status: 'error', failReason, archive: null, parentId: null };
};

export const volumeRepairs = (draft: RestoreDraft, facts: VolumeFacts): Repair[] => {
  const volumeIds = volumeIdsIn(draft);
  const byId = new Map(draft.list<BackupRecord>(backups.table).map(({ row }) => [row.id, row]));
  const isUsable = (backup: BackupRecord | undefined): boolean =>
    !!backup?.archive &&
    ['available', 'restoring'].includes(backup.status) &&
    facts.hasBucket(backup.archive.folder.projectId, backup.archive.folder.container) &&
    (backup.parentId === null || isUsable(byId.get(backup.parentId)));
  return [
    repair(volumes, { prepare: (volume) => restoredVolume(draft, volume, facts) }),
    repair(snapshots, {
      prepare(snapshot) {
        const ref = facts.refOf(snapshot.id) ?? null;
        const note = (text: string): void =>
          snapshot.ref
            ? draft.note('missing', 'snapshot', snapshot, text)
            : draft.leaveOut('snapshot', snapshot, text);
        if (!ref && !volumeIds.has(snapshot.volumeId))
          return void note('Dropped, because the backup has neither its data nor its volume.');
        if (!ref && snapshot.status !== 'error') note('The backup has none of its data. It is in error.');
        return { ...snapshot, ref, status: ref ? 'available' : 'error' };
      },
    }),
    repair(backups, { prepare: (backup) => restoredBackup(draft, backup, isUsable(backup)) }),
  ];
};
