/**
 * What collection has yet to do, kept across restarts: the garbage, and where the walk stands. Its times count how
 * long this host's agents have run, so no wall clock can end a grace period.
 *
 * The local store may be full just when collection is needed most. Everything here then goes on in memory.
 */
import { codec } from '../../../proto/codec.ts';
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import type { Clock } from '../../runtime/ports.ts';
import type { KeyValue } from '../../store/key-value.ts';
import { memoryKeyValue } from '../../store/memory-key-value.ts';
import { sub } from '../../store/namespace.ts';
import { garbageInMemoryMax } from '../limits.ts';
import { type Garbage, garbageQueue } from './garbage-queue.ts';

interface Progress {
  /** The last chunk that an unfinished walk has looked at. */
  walkedTo: ChunkId | null;
  /** Walks that must end before an operator's command has covered all chunks. */
  urgentWalks: number;
  /** Garbage from before this time gets the short grace period. */
  urgentUntilMs: number;
}

export interface Backlog {
  nowMs(): number;
  /** Changed in place, and stored by `save`. */
  readonly progress: Progress;
  save(): Promise<void>;
  get(id: ChunkId): Garbage | undefined;
  /** Their grace period begins now. Chunks that are not on this host are left out. */
  add(ids: readonly ChunkId[]): Promise<void>;
  remove(entries: readonly Garbage[]): Promise<void>;
  pages(untilMs: number): Iterable<Garbage[]>;
  bytes(): number;
}

const savedCodec = codec<{ readonly nowMs: number; readonly progress: Progress }>('collection progress');
const savedKey = Buffer.from('progress');

const unlessFull = (thrown: unknown): void => {
  if (!hasCode(thrown, 'DISK_FULL')) throw thrown;
};

export const openBacklog = ({
  store,
  clock,
  bytesOf,
}: {
  readonly store: KeyValue;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  bytesOf(id: ChunkId): number;
}): Backlog => {
  const onDisk = garbageQueue(sub(store, 'queue'));
  const inMemory = garbageQueue(memoryKeyValue());
  const value = store.get(savedKey);
  const saved = value && savedCodec.decode(value);
  const progress = saved?.progress ?? { walkedTo: null, urgentWalks: 0, urgentUntilMs: -1 };
  const offsetMs = Math.max(saved?.nowMs ?? 0, onDisk.newestMs()) - clock.monotonicMs();
  const nowMs = (): number => Math.round(offsetMs + clock.monotonicMs());

  return {
    nowMs,
    progress,
    save: () =>
      store
        .transact((writer) => writer.put(savedKey, savedCodec.encode({ nowMs: nowMs(), progress })))
        .catch(unlessFull),
    get: (id) => inMemory.get(id) ?? onDisk.get(id),
    async add(ids) {
      const entries = ids
        .map((id) => ({ id, sinceMs: nowMs(), bytes: bytesOf(id) }))
        .filter(({ bytes }) => bytes > 0);
      if (entries.length === 0) return;
      try {
        await onDisk.add(entries);
      } catch (thrown) {
        unlessFull(thrown);
        if (inMemory.totals().chunks < garbageInMemoryMax) await inMemory.add(entries);
      }
    },
    async remove(entries) {
      if (entries.length === 0) return;
      await onDisk.remove(entries).catch(unlessFull);
      if (inMemory.totals().chunks > 0) await inMemory.remove(entries);
    },
    *pages(untilMs) {
      yield* onDisk.pages(untilMs);
      yield* inMemory.pages(untilMs);
    },
    bytes: () => onDisk.totals().bytes + inMemory.totals().bytes,
  };
};
