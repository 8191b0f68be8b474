/** A migration target's view of a disk that another host still writes. */
import { ShoalError } from '../../../proto/error.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { blocksOf } from '../blocks.ts';
import { recordBlocksMax } from '../limits.ts';
import { recoverLog } from '../log/recover.ts';
import type { Parts } from '../parts.ts';
import { blockBytes, type ExportRequest } from '../port.ts';
import { requireReady } from '../record.ts';

const drainEveryMs = 1_000;

/** Asks the writer, who alone knows the writes that are still in its log. False if the disk has had another writer id since. */
export const readThroughWriter = async (
  parts: Parts,
  { diskId, writer }: ExportRequest,
  first: number,
  into: Uint8Array,
): Promise<boolean> => {
  const record = requireReady(diskId, await parts.records.get(diskId));
  if (record.lastWriter && record.lastWriter.id !== writer.id) return false;
  if (!record.holder) {
    await parts.store.read((await recoverLog(parts, record)).root, first, into);
    return true;
  }
  for (let done = 0; done * blockBytes < into.length; done += recordBlocksMax) {
    const part = blocksOf(into, done, recordBlocksMax);
    const request = { diskId, offset: (first + done) * blockBytes, length: part.length };
    const { bytes } = await parts.calls.ask(record.holder.hostId, 'read', request);
    if (bytes.length !== part.length)
      throw new ShoalError('DAMAGED', `The writer of disk ${diskId} sent a short read`);
    part.set(bytes);
  }
  return true;
};

/** Keeps the writer's log short, so that the takeover has little to replay. */
export const keepDrained = async (
  { runtime, records, calls }: Parts,
  diskId: string,
  signal: AbortSignal,
  isFollowing: () => boolean,
): Promise<void> => {
  while (!signal.aborted && isFollowing()) {
    const holder = (await records.get(diskId).catch(reportUnexpected(runtime, 'read who holds a disk')))
      ?.holder;
    if (holder) await calls.ask(holder.hostId, 'checkpoint', { diskId }).catch(() => {});
    await runtime.timers.sleep(drainEveryMs, signal).catch(() => {});
  }
};
