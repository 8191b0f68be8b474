/**
 * Gives the unused pages of an open store back to the file system, as holes in its file.
 *
 *   hold a snapshot ── commit once ── find the used pages ── between two commits: add theirs, punch some of the others ── ...
 *
 * A page is punched only if neither of LMDB's two last commits nor any reader uses it, so a power cut at any step loses nothing.
 * LMDB's own lists of free pages would spare the walk, but one wrong entry there would then destroy rows at once.
 */
import { statfsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { trim } from 'fs-native-extensions';
import { ShoalError } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import { allocatedBytes, type PageCounts } from './full-disk.ts';
import {
  holeBytesMax,
  holeBytesMin,
  holesInFlightMax,
  holesPerSliceMax,
  trimBytesMin,
  trimPauseMs,
} from './limits.ts';
import { type Commit, lastCommits, type UsedPages, usedPages } from './used-pages.ts';

export interface TrimParts {
  readonly directory: string;
  readonly database: {
    getStats(): unknown;
    readerList(): string;
    resetReadTxn(): void;
    useReadTransaction(): { done(): void };
  };
  /** Commits to LMDB, with all that the log has. */
  flush(): Promise<void>;
  /** Nothing commits to LMDB meanwhile. The log still takes writes. */
  betweenCommits<T>(work: () => Promise<T>): Promise<T>;
}

interface Slice {
  readonly holes: readonly (readonly [first: number, count: number])[];
  /** Unused pages in runs that are too short for a hole. */
  readonly keptPages: number;
  readonly next: number;
}

/** Pages that one slice looks at: a few milliseconds. */
const slicePagesMax = 256 * 1024;

const planSlice = (used: UsedPages, from: number, pageBytes: number): Slice => {
  const holes: [number, number][] = [];
  let [next, keptPages, leftPages] = [from, 0, holeBytesMax / pageBytes];
  while (next < from + slicePagesMax && holes.length < holesPerSliceMax && leftPages > 0) {
    let count = 0;
    while (count < holeBytesMax / pageBytes && !used.has(next + count)) count++;
    if (count * pageBytes < holeBytesMin) keptPages += count;
    else {
      holes.push([next, count]);
      leftPages -= count;
    }
    next += Math.max(1, count);
  }
  return { holes, keptPages, next };
};

/** The commits that are being read. LMDB prints a line "PID THREAD TRANSACTION" for each reader. */
const commitsRead = ({ database }: TrimParts): number[] =>
  Array.from(database.readerList().matchAll(/^ *\d+ \w+ (\d+)$/gm), ([, number]) => Number(number));

/** Resolves with the unused bytes that it has left, or undefined if a reader of another commit has stopped it. */
const punchUnused = async (
  parts: TrimParts,
  pageBytes: number,
  signal: AbortSignal,
): Promise<number | undefined> => {
  const { directory, database, betweenCommits } = parts;
  await using file = await open(join(directory, 'data.mdb'), 'r+');
  using stack = new DisposableStack();
  const commits = (): Promise<Commit[]> => lastCommits(file, pageBytes);
  const held = await betweenCommits(async () => {
    database.resetReadTxn();
    stack.adopt(database.useReadTransaction(), (reading) => reading.done());
    return (await commits()).reduce((a, b) => (a.transaction > b.transaction ? a : b));
  });
  if (Math.min(...commitsRead(parts)) !== held.transaction) return undefined;
  // The snapshot does not protect the commit before it.
  await parts.flush();

  const used = usedPages(file, pageBytes, signal);
  const known = new Set<number>();
  const add = async (more: readonly Commit[]): Promise<void> => {
    for (const commit of more) {
      if (commit.transaction < held.transaction)
        throw new ShoalError('DAMAGED', 'Cannot trim the store: the numbers of its commits are wrong');
      await used.add(commit);
      known.add(commit.transaction);
    }
  };
  await add([held]);

  let keptPages = 0;
  for (let from = 0; from <= held.lastPage; await sleep(trimPauseMs, undefined, { signal })) {
    // Most of the new pages, while commits go on.
    await add(await betweenCommits(commits));
    const slice = await betweenCommits(async () => {
      await add(await commits());
      if (!commitsRead(parts).every((transaction) => known.has(transaction))) return undefined;
      const planned = planSlice(used, from, pageBytes);
      await mapLimit(planned.holes, holesInFlightMax, ([first, count]) =>
        trim(file.fd, first * pageBytes, count * pageBytes),
      );
      return planned;
    });
    if (!slice) return undefined;
    keptPages += slice.keptPages;
    from = slice.next;
  }
  return keptPages * pageBytes;
};

/** The result trims the store if that gains enough. Call it one at a time. After an error the store has the same entries. */
export const openTrim = (parts: TrimParts): ((signal: AbortSignal) => Promise<void>) => {
  const { directory, database } = parts;
  /** Unused, but in runs that were too short the last time. */
  let keptBytes = 0;
  let canPunch = true;
  return async (signal) => {
    if (!canPunch || allocatedBytes(directory) < trimBytesMin) return;
    // The last deletions may still be in the log.
    await parts.flush();
    const counts = database.getStats() as PageCounts & { readonly free: PageCounts };
    const { pageSize, free } = counts;
    const treeBytes =
      pageSize * (counts.treeBranchPageCount + counts.treeLeafPageCount + free.treeLeafPageCount);
    const valueBytes = pageSize * (counts.overflowPages + free.overflowPages);
    const unusedBytes = Math.max(0, allocatedBytes(directory) - treeBytes - valueBytes);
    keptBytes = Math.min(keptBytes, unusedBytes);
    // The walk reads the whole tree, so the gain must be in proportion, unless the disk needs it.
    const { bavail, bsize } = statfsSync(directory);
    if (unusedBytes - keptBytes < Math.max(trimBytesMin, Math.min(treeBytes, bavail * bsize) / 4)) return;
    try {
      keptBytes = (await punchUnused(parts, pageSize, signal)) ?? keptBytes;
    } catch (thrown) {
      const { code } = thrown as NodeJS.ErrnoException;
      canPunch = code !== 'ENOTSUP' && code !== 'ENOSYS';
      throw thrown;
    }
  };
};
