/**
 * The records of background work. A job is stored in the transaction that needs it, so no failure can lose it.
 * Each attempt writes only to disks, snapshots and objects named after that attempt, and one transaction then makes
 * them the result. So an attempt that was presumed dead and wakes up can damage nothing.
 */
import { newUuid } from '../../../proto/ids.ts';
import { indexedCollection } from '../../table/transaction/collection.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import type { FillSource, Folder, Garbage, Job, Owned, Task } from '../records.ts';
import { backups, snapshots, volumes } from './collections.ts';

/** By then a host that lost its attempt has stopped writing, or is left to clean up by itself. */
const lateWritesMs = 600_000;

/** Who a job is for. */
export interface Origin {
  readonly projectId: string;
  readonly requestId: string;
}

const nameOf = (source: FillSource | Garbage): string | undefined => {
  if (source.kind === 'disk') return source.diskId;
  if (source.kind === 'snapshot') return source.ref.snapshotId;
  return source.kind === 'backup' ? source.backupId : undefined;
};

export const jobs = indexedCollection('job', ({ task }: Job) => ({
  source: 'source' in task && nameOf(task.source),
}));

/** Does a job still read this disk, snapshot or backup? */
export const isBeingRead = async (reader: Reader, source: FillSource | Garbage): Promise<boolean> => {
  const name = nameOf(source);
  return name !== undefined && (await jobs.find(reader, 'source', name)).length > 0;
};

/** This host starts on it after the commit. */
export const enqueue = async (
  tx: Transaction,
  id: string,
  { projectId, requestId }: Origin,
  task: Task,
): Promise<void> => {
  await jobs.set(tx, id, {
    id,
    projectId,
    requestId,
    task,
    attempt: null,
    attemptCount: 0,
    createdAtMs: tx.nowMs,
  });
  tx.announce([id]);
};

/** Deletes the items in the background, once no job reads them. */
export const discard = async (
  tx: Transaction,
  origin: Origin,
  items: readonly Garbage[],
  delayMs = 0,
): Promise<string> => {
  const id = newUuid();
  const notBeforeMs = delayMs && tx.nowMs + delayMs;
  if (items.length > 0) await enqueue(tx, id, origin, { kind: 'discard', items, notBeforeMs });
  return id;
};

export const newDiskId = (attemptId: string): string => `volume-${attemptId}`;

export const backupFolder = ({ id, projectId }: Owned, container: string, attemptId: string): Folder => ({
  projectId,
  container,
  prefix: `${id}/${attemptId}/`,
});

/** What an attempt may have created and no record refers to. */
const leftoversOf = async (reader: Reader, job: Job, attemptId: string): Promise<Garbage[]> => {
  const { id, task } = job;
  const items: Garbage[] = [];
  if ('source' in task && task.source.kind === 'disk') {
    const isKept =
      task.kind === 'snapshot' && (await snapshots.get(reader, id))?.ref?.snapshotId === attemptId;
    if (!isKept) items.push({ kind: 'snapshot', ref: { diskId: task.source.diskId, snapshotId: attemptId } });
  }
  if (task.kind === 'fill' && (await volumes.get(reader, id))?.diskId !== newDiskId(attemptId))
    items.push({ kind: 'disk', diskId: newDiskId(attemptId) });
  if (task.kind === 'backup') {
    const folder = backupFolder(job, task.container, attemptId);
    if ((await backups.get(reader, id))?.archive?.folder.prefix !== folder.prefix)
      items.push({ kind: 'folder', folder });
  }
  return items;
};

/** For an attempt that has stopped. */
export const cleanUpAfter = async (tx: Transaction, job: Job, attemptId: string): Promise<void> => {
  await discard(tx, job, await leftoversOf(tx, job, attemptId));
};

/** For an attempt that may still be running somewhere: cleans up now, and again later. */
export const revokeAttempt = async (tx: Transaction, job: Job): Promise<void> => {
  const items = job.attempt ? await leftoversOf(tx, job, job.attempt.id) : [];
  for (const delayMs of [0, lateWritesMs]) await discard(tx, job, items, delayMs);
};
