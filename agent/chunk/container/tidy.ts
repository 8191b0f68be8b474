/**
 * Background work on one directory: compacts containers with dead space, and moves single files into containers.
 *
 * Both append a verified copy, point the index at it, and only then free the old one. A crash leaves at most a second
 * copy. Both may use the directory's reserve, and free space as they go, so they also work on a full disk.
 */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { batchBytesMax, batchRecordsMax, blockBytes, roundToBlocks, tightFreeBytes } from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import type { Copy, Home } from './copies.ts';
import { isSingle } from './copies.ts';
import type { Usage } from './index-keys.ts';
import { indexSingles } from './recover.ts';
import { type LiveRecord, type SurveyParts, surveyContainer } from './survey.ts';
import { isWorthCompacting } from './tally.ts';

export interface TidyParts extends SurveyParts {
  readonly buffers: BufferPool;
  /** Under the lock. A damaged copy is set aside, and undefined returned. */
  readVerified(name: ChunkId, copy: Copy): Promise<Uint8Array | undefined>;
}

/** Awaited after each piece of work. It throws to end the work. */
export type Pace = (bytes: number) => Promise<void>;

/** Groups that fill one batch, so that they share a sync. */
function* inBatches<T extends { readonly length: number }>(
  items: readonly T[],
  bytesMax = batchBytesMax,
): Generator<T[]> {
  let [group, bytes]: [T[], number] = [[], 0];
  for (const item of items) {
    group.push(item);
    bytes += item.length;
    if (group.length < batchRecordsMax && bytes < bytesMax) continue;
    yield group;
    [group, bytes] = [[], 0];
  }
  if (group.length > 0) yield group;
}

/** Waits for all, so that nothing still runs when a failure is thrown. */
const forAll = async <T extends { readonly length: number }>(
  group: readonly T[],
  work: (item: T) => Promise<void>,
): Promise<number> => {
  for (const result of await Promise.allSettled(group.map(work)))
    if (result.status === 'rejected') throw result.reason;
  return group.reduce((sum, { length }) => sum + length, 0);
};

const rewrite = async (parts: TidyParts, name: ChunkId, copy: Copy): Promise<void> => {
  const bytes = await parts.readVerified(name, copy);
  if (bytes) await parts.copies.write(name, bytes, copy.home).finally(() => parts.buffers.give(bytes));
};

/** Frees the whole blocks before `end` that hold none of these records, nor their headers. */
const punchAround = async (
  { directory }: Home,
  container: string,
  live: readonly LiveRecord[],
  end: number,
): Promise<void> => {
  const needed = live.flatMap(({ at, length, headerAt, headerEnd }): [number, number][] => [
    [headerAt, headerEnd],
    [at, at + length],
  ]);
  let free = 0;
  for (const [from, to] of [...needed, [end, end] as const]) {
    const length = from - (from % blockBytes) - free;
    if (length > 0) await directory.containers.punch(container, free, length);
    free = Math.max(free, roundToBlocks(to));
  }
};

/** It needs room for `groupBytes` at a time. */
const compact = async (
  parts: TidyParts,
  home: Home,
  container: string,
  pace: Pace,
  groupBytes: number,
): Promise<void> => {
  const { index, copies } = parts;
  const { containers } = home.directory;
  const { live, isComplete } = await surveyContainer(parts, home, container);
  // Otherwise a chunk without a header may lie anywhere.
  let mayPunch = isComplete;
  if (mayPunch && live.length > 0)
    await punchAround(home, container, live, index.usages.get(container)?.end ?? 0);
  let moved = 0;
  for (const group of inBatches(live, groupBytes)) {
    const bytes = await forAll(group, ({ name }) =>
      parts.lock(name, async () => {
        const copy = copies.find(name);
        if (copy?.container === container) await rewrite(parts, name, copy);
      }),
    );
    moved += group.length;
    const next = live[moved];
    mayPunch &&= group.every(({ name }) => index.get(name)?.container !== container);
    if (next && mayPunch) await punchAround(home, container, [next], next.at);
    await pace(bytes);
  }
  if ((index.usages.get(container)?.chunks ?? 0) !== 0) return;
  await containers.remove(container);
  copies.forget(container);
  await index.transact((writer) => writer.update(container, () => undefined));
};

/** On a full disk, smaller groups fit into the blocks that dead records have given back. */
const groupSizes = [batchBytesMax, batchBytesMax / 16, batchBytesMax / 256];

const compactWithLeastRoom = async (
  parts: TidyParts,
  home: Home,
  container: string,
  pace: Pace,
): Promise<void> => {
  for (const groupBytes of groupSizes)
    try {
      return await compact(parts, home, container, pace, groupBytes);
    } catch (thrown) {
      if (!hasCode(thrown, 'DISK_FULL') || groupBytes === groupSizes.at(-1)) throw thrown;
    }
};

/** The containers of a directory that are worth compacting. */
const dueContainers = (
  { directory, appender, singles, tally }: Home,
  isTight: boolean,
): [string, Usage][] => {
  if (directory.retired !== undefined) return [];
  const sparse = tally.sparse[directory.containers.holesFreeSpace ? 'withHoles' : 'withoutHoles'];
  return [...sparse].filter(
    ([container, usage]) =>
      container !== singles && isWorthCompacting(usage, appender.isOpen(container), isTight),
  );
};

export const compactableBytes = ({ copies }: TidyParts): number =>
  copies.homes
    .flatMap((home) => dueContainers(home, true))
    .reduce((sum, [, { deadBytes }]) => sum + deadBytes, 0);

/** The emptiest first: they need the least room. One that fails does not keep the others waiting. */
export const compactHome = async (
  parts: TidyParts,
  home: Home,
  signal: AbortSignal,
  pace: Pace,
  isUrgent: boolean,
): Promise<void> => {
  const { log } = parts;
  const isTight = isUrgent || (await home.directory.freeBytes()) < tightFreeBytes;
  const due = dueContainers(home, isTight);
  for (const [container] of due.sort(([, a], [, b]) => a.bytes - b.bytes)) {
    signal.throwIfAborted();
    if (!home.appender.close(container)) continue;
    await compactWithLeastRoom(parts, home, container, pace).catch((thrown: unknown) => {
      signal.throwIfAborted();
      log.warn('cannot compact a container', { directory: home.directory.path, container, thrown });
    });
  }
};

const moveSingle = (parts: TidyParts, home: Home, name: ChunkId): Promise<void> =>
  parts.lock(name, async () => {
    const { copies, buffers } = parts;
    const other = copies.find(name);
    // A second copy, left by a crash or in another directory. This file goes only if that one is good.
    if (other && other.container !== home.singles) {
      if (other.home.directory.retired !== undefined) return;
      const bytes = await parts.readVerified(name, other);
      if (bytes) buffers.give(bytes);
    }
    if (!copies.find(name)) await indexSingles(parts, home, [name]);
    const copy = copies.find(name);
    if (copy?.container === home.singles) await rewrite(parts, name, copy);
    const kept = copies.find(name);
    if (kept && !(isSingle(kept) && kept.home === home)) await home.directory.singles.remove(name);
  });

/** Moves the files of one of the 256 folders. Resolves with whether another is left. */
export const moveSingles = async (parts: TidyParts, home: Home, pace: Pace): Promise<boolean> => {
  const { singles } = home.directory;
  for (const folder of singles.folders) {
    const names = (await singles.list(folder)) as ChunkId[];
    for (let at = 0; at < names.length; at += batchRecordsMax) {
      const files = names
        .slice(at, at + batchRecordsMax)
        .map((name) => ({ name, length: parts.index.get(name)?.length ?? batchBytesMax }));
      for (const group of inBatches(files))
        await pace(await forAll(group, ({ name }) => moveSingle(parts, home, name)));
    }
    if (await singles.removeFolder(folder)) return singles.folders.length > 0;
  }
  return false;
};
