/**
 * A block of a backup that is at least half zeros is stored without them, so that a thin volume costs what it holds:
 *
 *   a bit for each 4 KiB page that has data, lowest bit first (32 bytes) | those pages
 */
import { ShoalError } from '../../../proto/error.ts';
import { KiB, MiB } from '../../../proto/units.ts';
import type { Extent } from '../../disk/port.ts';
import type { Block } from '../image/blocks.ts';

export const blockBytes = MiB;
const pageBytes = 4 * KiB;
const allPages = Array.from({ length: blockBytes / pageBytes }, (_, page) => page);
const bitmapBytes = allPages.length / 8;
const zeros = Buffer.alloc(pageBytes);

const pageOf = (bytes: Buffer, page: number): Buffer =>
  bytes.subarray(page * pageBytes, (page + 1) * pageBytes);

export const sparseBytes = (pages: number): number => bitmapBytes + pages * pageBytes;

interface StoredBlock extends Block {
  /** Those of a sparse block, and 0 for one that is stored whole. */
  readonly pages: number;
}

const toSparse = (block: Buffer, used: readonly number[]): Buffer => {
  const bitmap = Buffer.alloc(bitmapBytes);
  for (const page of used) bitmap.writeUInt8(bitmap.readUInt8(page >> 3) | (1 << (page & 7)), page >> 3);
  return Buffer.concat([bitmap, ...used.map((page) => pageOf(block, page))]);
};

/**
 * Regroups ascending extents into the blocks that are not all zeros, each with its own memory. It looks only at the
 * pages that an extent reaches, so a sparse block also takes time only for what it holds.
 */
export async function* storedBlocksOf(
  extents: AsyncIterable<Extent>,
  maySparse: boolean,
): AsyncGenerator<StoredBlock> {
  let [index, block] = [0, Buffer.alloc(blockBytes)];
  const reached = new Set<number>();
  function* finish(): Generator<StoredBlock> {
    const used = [...reached].filter((page) => !pageOf(block, page).equals(zeros));
    reached.clear();
    if (used.length === 0) return;
    if (maySparse && used.length <= allPages.length / 2) {
      yield { index, pages: used.length, bytes: toSparse(block, used) };
      for (const page of used) pageOf(block, page).fill(0);
    } else {
      yield { index, pages: 0, bytes: block };
      block = Buffer.alloc(blockBytes);
    }
  }
  for await (const { offset, bytes } of extents)
    for (let done = 0; done < bytes.length;) {
      const next = Math.floor((offset + done) / blockBytes);
      if (next !== index) yield* finish();
      index = next;
      const start = (offset + done) % blockBytes;
      const part = bytes.subarray(done, done + blockBytes - start);
      block.set(part, start);
      for (let page = Math.floor(start / pageBytes); page * pageBytes < start + part.length; page++)
        reached.add(page);
      done += part.length;
    }
  yield* finish();
}

/** `offset` is the block's. Throws UNPROCESSABLE, since whoever imports a backup can also write its objects. */
export const extentsOfSparse = (offset: number, sparse: Buffer): Extent[] => {
  const used = allPages.filter((page) => sparse.readUInt8(page >> 3) & (1 << (page & 7)));
  if (sparseBytes(used.length) !== sparse.length)
    throw new ShoalError('UNPROCESSABLE', `the block at byte ${offset} is malformed`);
  const pages = sparse.subarray(bitmapBytes);
  return used.map((page, at) => ({ offset: offset + page * pageBytes, bytes: pageOf(pages, at) }));
};
