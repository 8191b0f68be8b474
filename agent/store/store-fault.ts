/**
 * Is a store damaged? This reads every page that its newest commit uses, and compares the entries with their sum (`store-sum.ts`).
 *
 * It reads the file itself. The library follows a damaged page into memory that is not there and takes the process along. And a walk
 * through it misses what only misleads a lookup or a later write: the keys of branches, and the list of free pages.
 *
 * An open store is read in the order of its keys, each part from a newer commit (`moving-snapshot.ts`). Changes to keys that were
 * already read are added to the sum and the count, so at the end both are those of the last commit. Pages that are newer than the
 * check are checked like all others, but not compared with the list of free pages, which is that of the first commit.
 */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import {
  expect,
  type Node,
  nodesOf,
  numberAt,
  openPages,
  type Pages,
  readOverflow,
} from './checked-pages.ts';
import { appliedKey, compareKeys } from './key.ts';
import { keyBytesMax, readsInFlightMax } from './limits.ts';
import { meta, pageFlags, tree } from './lmdb-file.ts';
import { closedSnapshot, type MovingSnapshot } from './moving-snapshot.ts';
import { decodeApplied, entrySum } from './store-sum.ts';

/** All pages are sound, so the store can be used, but some key or value is not what was written. */
export const sumFault = 'its entries fail their checksum';

type Visit = (key: Buffer, value: Buffer) => void;

/** A walk begins at the key `from`, and ends early between two leaves if `mustEnd`. */
interface Part {
  readonly from: Buffer | undefined;
  mustEnd(): boolean;
}

/** Visits the entries of the tree at that offset of the meta page, in no fixed order. Resolves with the start of the next part, if any. */
const walk = async (
  pages: Pages,
  at: number,
  compare: typeof compareKeys,
  visit: Visit,
  part?: Part,
): Promise<Buffer | undefined> => {
  const start = part?.from;
  /** Until the first leaf. */
  let isSeeking = start !== undefined;
  /** The last key or separator. A key may equal the separator before it. */
  let last: { readonly key: Buffer; readonly isEntry: boolean } | undefined;
  const pass = (key: Buffer, isEntry: boolean): void => {
    expect(!last || compare(key, last.key) >= Number(last.isEntry), 'its keys are not in order');
    last = { key, isEntry };
  };
  const readLeaf = async (nodes: readonly Node[]): Promise<undefined> => {
    isSeeking = false;
    const long: Node[] = [];
    for (const entry of nodes) {
      pass(entry.key, true);
      if (start && compare(entry.key, start) < 0) continue;
      if (entry.isLong) long.push(entry);
      else visit(entry.key, entry.value);
    }
    await mapLimit(long, readsInFlightMax, async ({ key, value, length }) =>
      visit(key, await readOverflow(pages, value, length)),
    );
  };
  const descend = async (number: number, depth: number): Promise<Buffer | undefined> => {
    const isLeaf = depth === 1;
    const page = await pages.take(number, isLeaf ? pageFlags.leaf : pageFlags.branch, {
      mayRepeat: isSeeking,
    });
    const nodes = nodesOf(page, number, isLeaf);
    if (isLeaf) return readLeaf(nodes);
    for (const [index, { key, length: child }] of nodes.entries()) {
      if (index > 0) {
        pass(key, false);
        if (!isSeeking && part?.mustEnd()) return key;
      }
      const end = nodes[index + 1]?.key;
      if (start && end && compare(end, start) <= 0) continue;
      const next = await descend(child, depth - 1);
      if (next) return next;
    }
    return undefined;
  };
  const [root, depth] = [numberAt(pages.newest, at + tree.root), pages.newest.readUInt16LE(at + tree.depth)];
  return root !== -1 || depth > 0 ? descend(root, depth) : undefined;
};

const expectEntries = (pages: Pages, at: number, entries: number): void => {
  const wanted = numberAt(pages.newest, at + tree.entries);
  expect(entries === wanted, `${entries} of ${wanted} entries can be read`);
};

const readFreeLists = async (pages: Pages): Promise<Buffer[]> => {
  const lists: Buffer[] = [];
  const compare = (a: Uint8Array, b: Uint8Array): number =>
    numberAt(a as Buffer, 0) - numberAt(b as Buffer, 0);
  await walk(pages, meta.free, compare, (key, list) => {
    expect(numberAt(key, 0) > 0 && numberAt(key, 0) <= pages.transaction, 'a list of free pages is wrong');
    lists.push(list);
  });
  expectEntries(pages, meta.free, lists.length);
  return lists;
};

/** A list has its length, then page numbers. A negative number is the length of a run, whose first page follows. */
const checkFreePages = (pages: Pages, lists: readonly Buffer[]): void => {
  for (const list of lists) {
    const length = numberAt(list, 0);
    expect(length >= 0 && 8 * length < list.length, 'a list of free pages is wrong');
    for (let index = 1; index <= length; index++) {
      const entry = numberAt(list, 8 * index);
      if (entry === 0 || (entry < 0 && index === length)) continue;
      const [from, count] = entry > 0 ? [entry, 1] : [numberAt(list, 8 * ++index), -entry];
      expect(pages.areFree(from, count), `page ${from} is listed as free, and is not`);
    }
  }
};

/**
 * Undefined for a sound one. A store that is open needs a `snapshot`. The log is checked when it is opened.
 * If the store has no sum, `adoptSum` gets that of its newest commit, before the next one begins.
 */
export const storeFault = async (
  directory: string,
  signal?: AbortSignal,
  snapshot: MovingSnapshot = closedSnapshot,
  adoptSum?: (sum: number) => void,
): Promise<string | undefined> => {
  await using file = await open(join(directory, 'data.mdb'));
  try {
    let pages = await snapshot.move(() => openPages(file, signal));
    const freeLists = await readFreeLists(pages);
    let [sum, entries] = [0, 0];
    let stored: number | undefined;
    const visit: Visit = (key, value) => {
      entries++;
      if (key.length <= keyBytesMax) sum = (sum + entrySum(key, value)) >>> 0;
      else if (key.equals(appliedKey)) stored = decodeApplied(value).sum;
      else expect(false, 'a key is too long');
    };
    const readPart = (from?: Buffer): Promise<Buffer | undefined> =>
      walk(pages, meta.main, compareKeys, visit, { from, mustEnd: snapshot.isOld });
    for (let next = await readPart(); next; next = await readPart(next)) {
      const readUpTo = next;
      pages = await snapshot.move((differences) => {
        for (const difference of differences) {
          if (compareKeys(difference.key, readUpTo) >= 0) continue;
          sum = (sum + difference.sum) >>> 0;
          entries += difference.entries;
        }
        return openPages(file, signal, pages.origin);
      });
    }
    expectEntries(pages, meta.main, entries);
    // A commit that stores a sum writes the root.
    expect(stored === undefined || pages.rootAge === 0, 'a root page is older than its commit');
    checkFreePages(pages, freeLists);
    if (stored !== undefined) return stored === sum ? undefined : sumFault;
    await snapshot.move(async (late) => adoptSum?.(late.reduce((all, one) => (all + one.sum) >>> 0, sum)));
    return undefined;
  } catch (thrown) {
    if (hasCode(thrown, 'DAMAGED')) return thrown.message;
    const { code = '' } = thrown as NodeJS.ErrnoException;
    if (['ERR_OUT_OF_RANGE', 'ERR_BUFFER_OUT_OF_BOUNDS'].includes(code))
      return 'a page points beyond its end';
    if (code === 'EIO') return 'the disk cannot read a page';
    // Only proof counts: a lack of memory or of descriptors may have hit all hosts at once.
    throw thrown;
  }
};
