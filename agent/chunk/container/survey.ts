/** Finds the live records of a container from its headers, and corrects the index if the two disagree. */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Timers } from '../../runtime/ports.ts';
import { indexPageKeys } from '../limits.ts';
import type { Batch } from './batch.ts';
import { isSameLocation } from './chunk-index.ts';
import type { Copy, Home } from './copies.ts';
import type { RecoveryParts } from './recover.ts';
import { batchesIn } from './scan.ts';

export interface SurveyParts extends RecoveryParts {
  readonly timers: Pick<Timers, 'sleep'>;
  lock<T>(name: ChunkId, work: () => Promise<T>): Promise<T>;
}

export interface LiveRecord {
  readonly name: ChunkId;
  readonly at: number;
  readonly length: number;
  /** Where its header is. 0 if that is not known. */
  readonly batchAt: number;
}

export interface Survey {
  /** In the order of the disk. */
  readonly live: readonly LiveRecord[];
  /** Batches without a live record. Empty unless headers and index were seen to agree. */
  readonly dead: readonly Batch[];
}

/** Gives intact records their entry back if the index has none for them, or one that leads to other bytes. */
const reindex = async (parts: SurveyParts, home: Home, container: string, batch: Batch): Promise<void> => {
  const { index, copies, shelf } = parts;
  const isGood = async (name: ChunkId, copy: Copy | undefined): Promise<boolean> => {
    const bytes = copy && (await copies.read(name, copy).catch(() => undefined));
    return bytes !== undefined && shelf.isWhole(name, bytes);
  };
  await Promise.all(
    batch.records.map(({ name, at, length }) =>
      parts.lock(name, async () => {
        const [here, known] = [{ container, at, length }, copies.find(name)];
        if (isSameLocation(known, here) || !(await isGood(name, { ...here, home }))) return;
        if (!(await isGood(name, known))) await index.transact((writer) => writer.set(name, here));
      }),
    ),
  );
};

/** Entries without a header, as after a bad block, can be found only by a walk over the whole index. */
const reconcile = async (
  parts: SurveyParts,
  home: Home,
  container: string,
  batches: readonly Batch[],
): Promise<LiveRecord[]> => {
  const { index, log } = parts;
  log.warn('the chunk index does not match a container', { directory: home.directory.path, container });
  home.appender.close(container);
  for (const batch of batches) await reindex(parts, home, container, batch);
  const live: LiveRecord[] = [];
  for await (const { name, location } of index.entries())
    if (location.container === container)
      live.push({ name, at: location.at, length: location.length, batchAt: 0 });
  if (!home.appender.isOpen(container))
    await index.transact((writer) => {
      const left = live.filter(({ name }) => writer.get(name)?.container === container);
      const bytes = left.reduce((sum, { length }) => sum + length, 0);
      // So much dead space has it compacted, which gives every chunk a header again.
      writer.update(container, (usage) => ({ ...usage, chunks: left.length, bytes, deadBytes: bytes + 1 }));
    });
  return live.sort((a, b) => a.at - b.at);
};

export const surveyContainer = async (parts: SurveyParts, home: Home, container: string): Promise<Survey> => {
  const { index, timers } = parts;
  const scanned = index.usages.get(container);
  const found = await Array.fromAsync(batchesIn(home.directory.containers, container));
  const batches = found.filter(({ end }) => end <= (scanned?.end ?? 0));
  const before = index.usages.get(container);
  const live: LiveRecord[] = [];
  const dead: Batch[] = [];
  let looked = 0;
  for (const batch of batches) {
    const own = batch.records.filter(({ name, at, length }) =>
      isSameLocation(index.get(name), { container, at, length }),
    );
    for (const { name, at, length } of own) live.push({ name, at, length, batchAt: batch.at });
    if (own.length === 0) dead.push(batch);
    looked += batch.records.length;
    if (looked < indexPageKeys) continue;
    looked = 0;
    await timers.sleep(0);
  }
  live.sort((a, b) => a.at - b.at);
  // The count proves nothing if chunks came or went meanwhile.
  const isSteady = before === index.usages.get(container) && before?.end === scanned?.end;
  if (!before || !isSteady) return { live, dead: [] };
  if (live.length === before.chunks) return { live, dead };
  return { live: await reconcile(parts, home, container, batches), dead: [] };
};
