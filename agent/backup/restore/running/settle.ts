/** Ends an item that takes several steps: it stays if it is complete, and is removed without a trace if not. */
import assert from 'node:assert/strict';
import { hasCode, ShoalError } from '../../../../proto/error.ts';
import { newRequestId } from '../../../../proto/ids.ts';
import { discardBucket } from '../../../object/restore/publish-bucket.ts';
import { pollMs, removalMs } from './limits.ts';
import type { RestoreParts } from './parts.ts';
import type { Made, Pending, Restore } from './records.ts';

/** The id of the project's resource, if it has one. A bucket's id is that of its incarnation. */
export const findOwned = async (
  { servers, volumes, images }: RestoreParts,
  projectId: string,
  kind: string,
  id: string,
): Promise<{ readonly id: string; readonly isComplete: boolean } | undefined> => {
  if (kind === 'server') {
    const server = await servers.find(id, projectId);
    return server && { id, isComplete: server.launchedAtMs !== null };
  }
  if (kind === 'volume') {
    const volume = await volumes.rewinds.find(id);
    return volume?.projectId === projectId ? { id, isComplete: volume.diskId !== '' } : undefined;
  }
  if (kind === 'snapshot')
    return (await volumes.rewinds.ownerOfSnapshot(id)) === projectId ? { id, isComplete: true } : undefined;
  const image = await images.find(id);
  return image?.owner === projectId ? { id, isComplete: image.data !== null } : undefined;
};

const isComplete = async (
  parts: RestoreParts,
  projectId: string,
  { items: [item], name }: Pending,
): Promise<boolean> => {
  if (!item?.newId) return false;
  if (item.kind === 'bucket')
    return (await parts.objects.containers.find(projectId, name))?.id === item.newId;
  return (await findOwned(parts, projectId, item.kind, item.newId))?.isComplete ?? false;
};

const remove = async (
  parts: RestoreParts,
  { projectId, userId }: Restore,
  made: Made,
  signal: AbortSignal,
): Promise<void> => {
  if (made.kind === 'bucket') return discardBucket(parts, made.id, signal);
  if (made.kind === 'disk') {
    await parts.disks.delete(made.id);
    for (const snapshotId of made.snapshotIds)
      await parts.disks.deleteSnapshot({ diskId: made.id, snapshotId });
    return;
  }
  const kind = parts.kinds.find((each) => each.kind === made.kind);
  assert(kind, `no service deletes a ${made.kind}`);
  const purge = { projectId, userId, requestId: newRequestId(), signal, progressed() {} };
  const wanted = new Set(made.ids);
  const left = async (): Promise<string[]> =>
    (await kind.list(projectId)).flatMap(({ id }) => (wanted.has(id) ? id : []));
  for (const id of await left())
    await kind.remove(id, purge).catch((error: unknown) => {
      // A complete volume or port that the user has given to another server meanwhile.
      if (!hasCode(error, 'CONFLICT')) throw error;
      wanted.delete(id);
    });
  // Its ports and volumes can be deleted only when it is gone.
  for (let waitedMs = 0; made.kind === 'server' && (await left()).length > 0; waitedMs += pollMs) {
    if (waitedMs >= removalMs) throw new ShoalError('BUSY', `Server ${made.ids[0]} is still being deleted`);
    await parts.runtime.timers.sleep(pollMs, signal);
  }
};

/** Safe to repeat, from any host. True if the item is complete. */
export const settle = async (
  parts: RestoreParts,
  restore: Restore,
  pending: Pending,
  signal: AbortSignal,
): Promise<boolean> => {
  const isKept = await isComplete(parts, restore.projectId, pending);
  for (const made of pending.made.toReversed())
    if (!isKept || (made.kind === 'disk' && !made.isKept)) await remove(parts, restore, made, signal);
  return isKept;
};
