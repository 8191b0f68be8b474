/** Finds the live records of a container from its headers, and corrects the index if the two disagree. */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Timers } from '../../runtime/ports.ts';
import { indexPageKeys } from '../limits.ts';
import { type Batch, headerBytesOf } from './batch.ts';
import { isSameLocation } from './chunk-index.ts';
import type { Home } from './copies.ts';
import { type RecoveryParts, reindex } from './recover.ts';
import { batchesIn } from './scan.ts';

export interface SurveyParts extends RecoveryParts {
  readonly timers: Pick<Timers, 'sleep'>;
}

export interface LiveRecord {
  readonly name: ChunkId;
  readonly at: number;
  readonly length: number;
  /** Where its header starts and ends. Known only in a complete survey. */
  readonly headerAt: number;
  readonly headerEnd: number;
}

export interface Survey {
  /** In the order of the disk. */
  readonly live: readonly LiveRecord[];
  /** Headers and index were seen to agree, so nothing else in the container is needed. */
  readonly isComplete: boolean;
}

/** In the order of the disk, without reading it. This walks the whole index. */
export const indexedIn = async ({ index }: SurveyParts, container: string): Promise<LiveRecord[]> => {
  const live: LiveRecord[] = [];
  for await (const { name, location } of index.entries())
    if (location.container === container)
      live.push({ name, at: location.at, length: location.length, headerAt: 0, headerEnd: 0 });
  return live.sort((a, b) => a.at - b.at);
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
  for (const batch of batches) await reindex(parts, home, container, batch.records);
  const live = await indexedIn(parts, container);
  if (!home.appender.isOpen(container))
    await index.transact((writer) => {
      const left = live.filter(({ name }) => writer.get(name)?.container === container);
      const bytes = left.reduce((sum, { length }) => sum + length, 0);
      // So much dead space has it compacted, which gives every chunk a header again.
      writer.update(container, (usage) => ({ ...usage, chunks: left.length, bytes, deadBytes: bytes + 1 }));
    });
  return live;
};

export const surveyContainer = async (parts: SurveyParts, home: Home, container: string): Promise<Survey> => {
  const { index, timers } = parts;
  const scanned = index.usages.get(container);
  const found = await Array.fromAsync(batchesIn(home.directory.containers, container));
  const batches = found.filter(({ end }) => end <= (scanned?.end ?? 0));
  const before = index.usages.get(container);
  const live: LiveRecord[] = [];
  let looked = 0;
  for (const batch of batches) {
    const own = batch.records.filter(({ name, at, length }) =>
      isSameLocation(index.get(name), { container, at, length }),
    );
    const header = { headerAt: batch.at, headerEnd: batch.at + headerBytesOf(batch.records.length) };
    for (const { name, at, length } of own) live.push({ name, at, length, ...header });
    looked += batch.records.length;
    if (looked < indexPageKeys) continue;
    looked = 0;
    await timers.sleep(0);
  }
  live.sort((a, b) => a.at - b.at);
  // The count proves nothing if chunks came or went meanwhile.
  const isSteady = before === index.usages.get(container) && before?.end === scanned?.end;
  if (!before || !isSteady) return { live, isComplete: false };
  if (live.length === before.chunks) return { live, isComplete: true };
  return { live: await reconcile(parts, home, container, batches), isComplete: false };
};
