/** What the end of a job does to the records, other than storing its result. */

import { newUuid } from '../../../proto/ids.ts';
import type { Disks } from '../../disk/port.ts';
import { oldestFirst } from '../../table/transaction/collection.ts';
import type { Transaction } from '../../table/transaction/port.ts';
import { gibBytes, messagesPerProjectMax } from '../limits.ts';
import type { Job, MessageRecord, Resource } from '../records.ts';
import { backups, messages, type Resources, snapshots, volumes } from './collections.ts';
import { discard, isBeingRead, jobs, type Origin, revokeAttempt } from './jobs.ts';

/** Does nothing if the resource is gone. */
export const amend = async <R extends Resource>(
  tx: Transaction,
  collection: Pick<Resources<R>, 'get' | 'save'>,
  id: string,
  changes: Partial<R>,
): Promise<void> => {
  const record = await collection.get(tx, id);
  if (record) await collection.save(tx, { ...record, ...changes });
};

export const addMessage = async (
  tx: Transaction,
  { id: resourceId, projectId, requestId }: Origin & { readonly id: string },
  resourceType: MessageRecord['resourceType'],
  text: string,
): Promise<void> => {
  const older = (await messages.find(tx, 'project', projectId)).sort(oldestFirst);
  for (const { id } of older.slice(0, 1 - messagesPerProjectMax)) await messages.set(tx, id, undefined);
  const id = newUuid();
  await messages.set(tx, id, {
    id,
    projectId,
    requestId,
    resourceId,
    resourceType,
    text,
    createdAtMs: tx.nowMs,
  });
};

/** Deletes the job, and frees the volume or backup that it read. */
export const closeJob = async (tx: Transaction, { id, task }: Job): Promise<void> => {
  await jobs.set(tx, id, undefined);
  if (task.kind === 'backup' && task.source.kind === 'disk') {
    if ((await volumes.get(tx, task.volumeId))?.state === 'backing-up')
      await amend(tx, volumes, task.volumeId, { state: null });
  } else if (task.kind === 'fill' && task.source.kind === 'backup' && !(await isBeingRead(tx, task.source))) {
    await amend(tx, backups, task.source.backupId, { status: 'available' });
  }
};

/** An attempt that failed may still have grown the disk, so the new size stays if the disk cannot be read. */
const restoreSize = async (tx: Transaction, disks: Pick<Disks, 'get'>, id: string): Promise<void> => {
  const volume = await volumes.get(tx, id);
  if (!volume?.diskId) return;
  const disk = await disks.get(volume.diskId).catch(() => undefined);
  if (disk && disk.sizeBytes < volume.sizeGib * gibBytes)
    await volumes.save(tx, { ...volume, sizeGib: Math.ceil(disk.sizeBytes / gibBytes) });
};

/** Marks the resource as Cinder does, and tells the user why. */
export const recordFailure = async (
  tx: Transaction,
  disks: Pick<Disks, 'get'>,
  job: Job,
  reason: string,
): Promise<void> => {
  const { id, task } = job;
  switch (task.kind) {
    case 'fill':
      await amend(tx, volumes, id, { state: task.failedState });
      return addMessage(tx, job, 'VOLUME', `Cannot fill the volume: ${reason}`);
    case 'extend':
      await restoreSize(tx, disks, id);
      await amend(tx, volumes, id, { state: 'error_extending' });
      return addMessage(tx, job, 'VOLUME', `Cannot extend the volume: ${reason}`);
    case 'rewind':
      await amend(tx, volumes, id, { state: null });
      return addMessage(tx, job, 'VOLUME', `Cannot rewind the volume: ${reason}`);
    case 'upload':
      await amend(tx, volumes, id, { state: null });
      await discard(tx, job, [{ kind: 'image', imageId: task.imageId }]);
      return addMessage(tx, job, 'VOLUME', `Cannot copy the volume to an image: ${reason}`);
    case 'snapshot':
      await amend(tx, snapshots, id, { status: 'error' });
      return addMessage(tx, job, 'VOLUME_SNAPSHOT', `Cannot take the snapshot: ${reason}`);
    case 'backup':
      await amend(tx, backups, id, { status: 'error', failReason: reason, parentId: null });
      return addMessage(tx, job, 'VOLUME_BACKUP', `Cannot create the backup: ${reason}`);
    default:
      await amend(tx, backups, id, { status: 'error', failReason: reason });
      return addMessage(tx, job, 'VOLUME_BACKUP', `Cannot delete the backup: ${reason}`);
  }
};

/** Ends the job of a resource that is being deleted, if it has one. */
export const cancelJob = async (tx: Transaction, id: string): Promise<void> => {
  const job = await jobs.get(tx, id);
  if (!job) return;
  await closeJob(tx, job);
  await revokeAttempt(tx, job);
  if (job.task.kind === 'upload') await discard(tx, job, [{ kind: 'image', imageId: job.task.imageId }]);
};
