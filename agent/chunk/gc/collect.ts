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
import { mapLimit } from '../../base/map-limit.ts';
import type { Log, Runtime } from '../../runtime/ports.ts';
import type { ChunkFiles } from '../disk/chunk-files.ts';
import { collectCandidatesMax, collectInFlightMax, collectRestTimes, idsPerMessageMax } from '../limits.ts';
import type { Pace } from '../pacing/pace.ts';
import type { References } from './reference.ts';

export interface Collector {
  /** Looks at every local chunk, then deletes the candidates whose grace is over. Resolves with the ms until the next walk. */
  walk(signal: AbortSignal): Promise<number>;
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
    pace,
  }: {
    readonly runtime: Pick<Runtime, 'clock'>;
    readonly log: Log;
    readonly files: ChunkFiles;
    readonly references: Pick<References, 'any'>;
    readonly pace: Pace;
  },
  settings: { readonly graceMs: number; readonly everyMs: number; readonly candidatesMax?: number },
): Collector => {
  const candidates = new Map<ChunkId, number>();
  const { candidatesMax = collectCandidatesMax } = settings;
  /** Where a walk ended that had found all the candidates it can hold. */
  let resumeAfter: ChunkId | undefined;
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

  const forEach = async (
    ids: AsyncIterable<ChunkId> | Iterable<ChunkId>,
    action: (id: ChunkId) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> => {
    const paced = (id: ChunkId): Promise<void> =>
      pace.run({ work: 'collect', bytes: 0 }, () => action(id), signal);
    await mapLimit(ids, collectInFlightMax, paced, signal);
  };

  const isDue = (sinceMs: number): boolean => runtime.clock.monotonicMs() - sinceMs >= settings.graceMs;
  const sweep = (signal: AbortSignal): Promise<void> =>
    forEach(
      candidates.keys().filter((id) => isDue(candidates.get(id) ?? Number.POSITIVE_INFINITY)),
      async (id) => {
        // A put may have come while it waited for its turn.
        const sinceMs = candidates.get(id);
        if (sinceMs !== undefined && isDue(sinceMs))
          await removeIfUnused(id, sinceMs).catch(unlessUnknown(id));
      },
      signal,
    );

  const look = async (id: ChunkId): Promise<void> => {
    if (candidates.has(id)) return;
    // A candidate before the question, so that a put while it is asked ends the candidacy.
    const sinceMs = runtime.clock.monotonicMs();
    candidates.set(id, sinceMs);
    const used = await references.any(id).catch(unlessUnknown(id));
    if (used && candidates.get(id) === sinceMs) candidates.delete(id);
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
      const startMs = runtime.clock.monotonicMs();
      await sweep(signal);
      // In pages, because `mapLimit` keeps a result for each item.
      let page: ChunkId[] = [];
      for await (const id of files.list(resumeAfter)) {
        if (page.push(id) < Math.min(idsPerMessageMax, candidatesMax)) continue;
        await forEach(page, look, signal);
        page = [];
        if (candidates.size < candidatesMax) continue;
        resumeAfter = id;
        return settings.graceMs;
      }
      await forEach(page, look, signal);
      resumeAfter = undefined;
      await sweep(signal);
      return Math.max(settings.everyMs, collectRestTimes * (runtime.clock.monotonicMs() - startMs));
    },
  };
};
