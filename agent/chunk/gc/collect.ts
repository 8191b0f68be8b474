/**
 * Deletes local chunks that nobody refers to.
 *
 *     walk: no reference --> candidate since t --(a put of it comes)--> forgotten
 *                                 |
 *                       grace later: still no reference --> lock: still a candidate? --> delete
 *
 * An owner acknowledges an upload's bytes after their reference stands: either the last question sees the reference, or
 * the put (or keep) comes after the question and ends the candidacy. No clock is needed for that (docs/design/chunks.md). The grace, on this process's
 * monotonic clock, is thrift: what is deleted and uploaded again soon need not be stored again.
 */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { coalesce } from '../../base/coalesce.ts';
import type { Log, Runtime } from '../../runtime/ports.ts';
import type { ChunkFiles } from '../disk/chunk-files.ts';
import { collectCandidatesMax } from '../limits.ts';
import type { Throttle } from '../pacing/throttle.ts';
import type { References } from './reference.ts';

export interface Collector {
  /** Looks at every local chunk, then deletes the candidates whose grace is over. */
  walk(signal: AbortSignal): Promise<void>;
  /** Deletes the candidates whose grace is over. */
  sweep(signal: AbortSignal): Promise<void>;
  /** Deletes the chunk at once if nobody refers to it. */
  collectNow(id: ChunkId): Promise<void>;
}

export const collector = (
  {
    runtime,
    log,
    files,
    references,
    throttle,
  }: {
    readonly runtime: Pick<Runtime, 'clock'>;
    readonly log: Log;
    readonly files: ChunkFiles;
    readonly references: Pick<References, 'any'>;
    readonly throttle: Throttle;
  },
  settings: { readonly graceMs: number },
): Collector => {
  const candidates = new Map<ChunkId, number>();
  files.onPut((id) => void candidates.delete(id));

  const removeIfUnused = async (id: ChunkId, sinceMs: number): Promise<void> => {
    if (await references.any(id)) {
      candidates.delete(id);
      return;
    }
    // The very candidacy that was checked: a put in between ended it, even if a walk has begun a new one.
    const removed = await files.remove(id, () => candidates.get(id) === sinceMs);
    if (candidates.get(id) === sinceMs) candidates.delete(id);
    if (removed) log.debug('an unused chunk was deleted', { chunk: id });
  };

  /** A chunk whose references have no quorum stays, and must not hide the chunks after it. */
  const unlessUnknown =
    (id: ChunkId) =>
    (thrown: unknown): void => {
      candidates.delete(id);
      if (!hasCode(thrown, 'QUORUM_MISSED')) throw thrown;
    };

  const sweep = async (signal: AbortSignal): Promise<void> => {
    for (const [id, sinceMs] of candidates) {
      if (signal.aborted) return;
      if (runtime.clock.monotonicMs() - sinceMs < settings.graceMs) continue;
      await throttle.take(1, signal);
      await removeIfUnused(id, sinceMs).catch(unlessUnknown(id));
    }
  };

  return {
    sweep,
    // One at a time, or a call that still finds a reference would end the candidacy of a later one.
    collectNow: coalesce((id: ChunkId) => {
      const sinceMs = runtime.clock.monotonicMs();
      candidates.set(id, sinceMs);
      return removeIfUnused(id, sinceMs);
    }),
    async walk(signal) {
      for await (const id of files.list()) {
        if (signal.aborted) return;
        if (candidates.has(id) || candidates.size >= collectCandidatesMax) continue;
        await throttle.take(1, signal);
        // A candidate before the question, so that a put while it is asked ends the candidacy.
        const sinceMs = runtime.clock.monotonicMs();
        candidates.set(id, sinceMs);
        const used = await references.any(id).catch(unlessUnknown(id));
        if (used && candidates.get(id) === sinceMs) candidates.delete(id);
      }
      await sweep(signal);
    },
  };
};
