/**
 * Which pages of LMDB's file some commits use. It reads their branches and leaves, but no long values.
 *
 * The caller holds a read transaction that is no newer than any of those commits. None of their pages is then used again, so
 * all below a known page is known too, and a later commit costs only the pages that it has written.
 */
import type { FileHandle } from 'node:fs/promises';
import { ShoalError } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import { readsInFlightMax } from './limits.ts';
import { header, meta, node, pageFlags, tree } from './lmdb-file.ts';

export interface Commit {
  readonly transaction: number;
  readonly lastPage: number;
  /** Of the entries and of the lists of free pages. */
  readonly roots: readonly number[];
}

export interface UsedPages {
  /** Throws DAMAGED if a page is not what its parent says. */
  add(commit: Commit): Promise<void>;
  /** Also true for pages behind those of the commits. */
  has(page: number): boolean;
}

const metaPages = 2;
/** In a leaf's node for a long value, from the end of its key. */
const overflow = { first: 0, count: 16 } as const;

const numberAt = (bytes: Buffer, at: number): number => Number(bytes.readBigInt64LE(at));
const wrongPage = (number: number): ShoalError =>
  new ShoalError('DAMAGED', `Cannot read page ${number} of the store`);

const loadPage = async (file: FileHandle, pageBytes: number, number: number): Promise<Buffer> => {
  const { buffer, bytesRead } = await file.read(
    Buffer.allocUnsafe(pageBytes),
    0,
    pageBytes,
    number * pageBytes,
  );
  if (bytesRead < pageBytes) throw wrongPage(number);
  return buffer;
};

/** The two that LMDB keeps. Call it while nothing commits. */
export const lastCommits = (file: FileHandle, pageBytes: number): Promise<Commit[]> =>
  Array.fromAsync({ length: metaPages }, async (_, number) => {
    const page = await loadPage(file, pageBytes, number);
    return {
      transaction: numberAt(page, meta.transaction),
      lastPage: numberAt(page, meta.lastPage),
      roots: [meta.main, meta.free].map((at) => numberAt(page, at + tree.root)).filter((root) => root !== -1),
    };
  });

export const usedPages = (file: FileHandle, pageBytes: number, signal: AbortSignal): UsedPages => {
  let isUsed = new Uint8Array(metaPages).fill(1);
  let pageCount = metaPages;

  const mark = (first: number, count: number): void => {
    if (first < metaPages || count < 1 || first + count > pageCount) throw wrongPage(first);
    isUsed.fill(1, first, first + count);
  };

  /** Resolves with the page's children. */
  const visit = async (number: number): Promise<number[]> => {
    signal.throwIfAborted();
    mark(number, 1);
    const page = await loadPage(file, pageBytes, number);
    const flags = page.readUInt16LE(header.flags);
    if (numberAt(page, header.number) !== number || (flags !== pageFlags.leaf && flags !== pageFlags.branch))
      throw wrongPage(number);
    const children: number[] = [];
    for (let slot = 0; slot < page.readUInt16LE(header.tableBytes); slot += 2) {
      const at = header.end + page.readUInt16LE(header.end + slot);
      if (flags === pageFlags.branch) children.push(page.readUIntLE(at, 6));
      else if (page.readUInt16LE(at + node.flags) !== 0) {
        const keyEnd = at + node.key + page.readUInt16LE(at + node.keyBytes);
        mark(numberAt(page, keyEnd + overflow.first), numberAt(page, keyEnd + overflow.count));
      }
    }
    return children;
  };

  return {
    async add({ lastPage, roots }) {
      pageCount = Math.max(pageCount, lastPage + 1);
      if (pageCount > isUsed.length) {
        const larger = new Uint8Array(Math.ceil(pageCount * 1.25));
        larger.set(isUsed);
        isUsed = larger;
      }
      for (let level = roots; level.length > 0;) {
        const unknown = level.filter((number) => !isUsed[number]);
        level = (await mapLimit(unknown, readsInFlightMax, visit)).flat();
      }
    },
    has: (page) => page >= pageCount || isUsed[page] === 1,
  };
};
