/** The pages of one commit of LMDB, read from its file with no trust in them. Whatever is wrong with one throws DAMAGED. */
import type { FileHandle } from 'node:fs/promises';
import { ShoalError } from '../../proto/error.ts';
import { GiB } from '../../proto/units.ts';
import { dataVersion, header, magic, meta, node, pageBytesMax, pageFlags, tree } from './lmdb-file.ts';

/** Those of a tree's flags that change how it is read, and their values. */
const treeFlags = { known: 0x207f, free: 0x08, main: 0 };
/** In a leaf, in place of a long value: its first page, its transaction and its number of pages. */
const overflowBytes = 24;
/** The last pages may never have been written, if their transaction freed them again. */
const unwrittenBytesMax = GiB;

export interface Node {
  readonly key: Buffer;
  /** For a long one, where it is. */
  readonly value: Buffer;
  /** Of the value. In a branch, the number of the child's page. */
  readonly length: number;
  readonly isLong: boolean;
}

/** The commit at which a check began, and which of its pages were seen in use. */
interface Origin {
  readonly transaction: number;
  readonly isUsed: Uint8Array;
}

export function expect(holds: boolean, what: string): asserts holds {
  if (!holds) throw new ShoalError('DAMAGED', what);
}
export const numberAt = (bytes: Buffer, at: number): number => Number(bytes.readBigInt64LE(at));

/** Of the newest commit. Without `began`, the check begins at that one. */
export const openPages = async (file: FileHandle, signal?: AbortSignal, began?: Origin) => {
  const read = async (at: number, length: number): Promise<Buffer> => {
    signal?.throwIfAborted();
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(length), 0, length, at);
    expect(bytesRead === length, `the file ends before byte ${at + length}`);
    return buffer;
  };
  const first = await read(0, meta.end);
  const pageBytes = first.readUInt32LE(meta.pageBytes);
  expect(pageBytes <= pageBytesMax && Number.isInteger(Math.log2(pageBytes)), 'its page size is wrong');
  const metas = [first, await read(pageBytes, meta.end)];
  for (const page of metas)
    expect(
      page.readUInt16LE(header.flags) === pageFlags.meta &&
        page.readUInt32LE(meta.magic) === magic &&
        page.readUInt32LE(meta.version) === dataVersion &&
        page.readUInt32LE(meta.pageBytes) === pageBytes &&
        (page.readUInt16LE(meta.free + tree.flags) & treeFlags.known) === treeFlags.free &&
        (page.readUInt16LE(meta.main + tree.flags) & treeFlags.known) === treeFlags.main,
      'a meta page is wrong',
    );
  const transactionOf = (page: Buffer): number => numberAt(page, meta.transaction);
  const [older, newest] = metas.toSorted((a, b) => transactionOf(a) - transactionOf(b)) as [Buffer, Buffer];
  const [transaction, lastPage] = [transactionOf(newest), numberAt(newest, meta.lastPage)];
  const { size } = await file.stat();
  expect(lastPage > 0 && lastPage * pageBytes <= size + unwrittenBytesMax, 'its last page is wrong');

  // With a wrong number, LMDB would take the commit before the last. It keeps the pages of both.
  expect(transactionOf(older) === Math.max(0, transaction - 1), 'the numbers of its commits are wrong');
  const ageOfRoot = async (page: Buffer): Promise<number> => {
    const root = numberAt(page, meta.root);
    if (root === -1) return 0;
    expect(root > 1 && root <= lastPage, 'a root page is wrong');
    return transactionOf(page) - numberAt(await read(root * pageBytes, header.end), header.transaction);
  };
  expect((await ageOfRoot(older)) >= 0, 'a root page is newer than its commit');

  const origin = began ?? { transaction, isUsed: new Uint8Array(lastPage + 1).fill(1, 0, 2) };
  const { isUsed } = origin;
  return {
    origin,
    newest,
    pageBytes,
    transaction,
    rootAge: await ageOfRoot(newest),
    areFree: (from: number, count: number): boolean =>
      from >= 0 && from + count <= isUsed.length && !isUsed.subarray(from, from + count).includes(1),
    /** Each page has one place in one tree. Only the way to the start of a part may have been read before. */
    async take(number: number, flags: number, { count = 1, mayRepeat = false }): Promise<Buffer> {
      expect(count > 0 && number > 1 && number + count <= lastPage + 1, `page ${number} is out of place`);
      const page = await read(number * pageBytes, count * pageBytes);
      const written = numberAt(page, header.transaction);
      expect(
        numberAt(page, header.number) === number &&
          written >= 0 &&
          written <= transaction &&
          page.readUInt16LE(header.flags) === flags,
        `page ${number} is wrong`,
      );
      if (written <= origin.transaction) {
        expect(mayRepeat || this.areFree(number, count), `page ${number} is out of place`);
        isUsed.fill(1, number, number + count);
      }
      return page;
    },
  };
};
export type Pages = Awaited<ReturnType<typeof openPages>>;

export const readOverflow = async (pages: Pages, place: Buffer, length: number): Promise<Buffer> => {
  const [number, written, count] = [numberAt(place, 0), numberAt(place, 8), numberAt(place, 16)];
  const bytes = await pages.take(number, pageFlags.overflow, { count });
  const isSound = bytes.readUInt32LE(header.pages) === count && header.end + length <= bytes.length;
  expect(isSound && written >= 0 && written <= pages.transaction, `the value in page ${number} is wrong`);
  return bytes.subarray(header.end, header.end + length);
};

export const nodesOf = (page: Buffer, number: number, isLeaf: boolean): Node[] => {
  const tableBytes = page.readUInt16LE(header.tableBytes);
  const nodesAt = header.end + page.readUInt16LE(header.nodesAt);
  let nodeBytes = 0;
  const nodes: Node[] = [];
  for (let slot = 0; slot < tableBytes; slot += 2) {
    const from = header.end + page.readUInt16LE(header.end + slot);
    const keyEnd = from + node.key + page.readUInt16LE(from + node.keyBytes);
    const [length, flags] = [page.readUInt32LE(from), page.readUInt16LE(from + node.flags)];
    const end = keyEnd + (isLeaf ? (flags ? overflowBytes : length) : 0);
    expect(from >= nodesAt && end <= page.length && flags <= Number(isLeaf), `page ${number} is wrong`);
    nodeBytes += end - from + ((end - from) % 2);
    const [key, value] = [page.subarray(from + node.key, keyEnd), page.subarray(keyEnd, end)];
    nodes.push({ key, value, length, isLong: flags !== 0 });
  }
  expect(tableBytes % 2 === 0 && nodesAt + nodeBytes === page.length, `page ${number} is wrong`);
  return nodes;
};
