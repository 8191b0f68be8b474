/**
 * The records of a log segment. All copies of a segment are prefixes of the same bytes.
 *
 *     head, 16 bytes:   kind (2) | first block (6) | blocks (4) | CRC-32 of these (4)
 *     only for writes:  a CRC-32 per block, padded to 16 bytes | the blocks
 *
 * Every checksum is seeded with the segment's salt and its own position. An `end` record says that the log continues
 * in the next segment. The first byte of a record is never zero: `log-file.ts` relies on that.
 */
import { blocksOf } from '../blocks.ts';
import { checksum } from '../cipher.ts';
import { recordBlocksMax } from '../limits.ts';
import { blockBytes } from '../port.ts';

const kinds = { write: 1, zero: 2, end: 3 } as const;
const headBytes = 16;

/** Where a block lies in its segment. */
export interface Logged {
  readonly position: number;
  readonly checksum: number;
}

export interface LogVisitor {
  write(block: number, logged: Logged): void;
  zero(block: number, count: number): void;
}

/** From the start of a write record to its first block. */
export const dataOffset = (count: number): number => headBytes + Math.ceil(count / 4) * 16;

export const isIntact = (seed: number, logged: Logged, block: Uint8Array): boolean =>
  checksum(block, seed + logged.position) === logged.checksum;

export const encodeHead = (
  seed: number,
  at: number,
  kind: keyof typeof kinds,
  block = 0,
  count = 0,
): Buffer => {
  const head = Buffer.allocUnsafe(kind === 'write' ? dataOffset(count) : headBytes).fill(0);
  head.writeUInt16LE(kinds[kind]);
  head.writeUIntLE(block, 2, 6);
  head.writeUInt32LE(count, 8);
  head.writeUInt32LE(checksum(head.subarray(0, 12), seed + at), 12);
  return head;
};

/** What precedes `data` in a write record at position `at`. */
export const encodeWriteHead = (seed: number, at: number, block: number, data: Uint8Array): Buffer => {
  const count = data.length / blockBytes;
  const head = encodeHead(seed, at, 'write', block, count);
  for (let index = 0; index < count; index++) {
    const position = at + head.length + index * blockBytes;
    head.writeUInt32LE(checksum(blocksOf(data, index), seed + position), headBytes + 4 * index);
  }
  return head;
};

/** The blocks of the write record whose head is `head`, at position `at`. */
export const loggedBlocks = (head: Buffer, at: number): Logged[] => {
  const count = head.readUInt32LE(8);
  const logged: Logged[] = [];
  for (let index = 0; index < count; index++)
    logged.push({
      position: at + dataOffset(count) + index * blockBytes,
      checksum: head.readUInt32LE(headBytes + 4 * index),
    });
  return logged;
};

export interface Scan {
  /** After the last good record. */
  readonly end: number;
  /** `closed`: by an end record. `short`: no further whole record. `damaged`: a checksum is wrong. */
  readonly stop: 'closed' | 'short' | 'damaged';
}

/** Visits the good records from position `from` on. A record is visited whole or not at all. */
export const scanLog = (seed: number, bytes: Buffer, from: number, visitor: LogVisitor): Scan => {
  for (let end = from; ;) {
    const head = bytes.subarray(end);
    if (head.length < headBytes) return { end, stop: 'short' };
    if (checksum(head.subarray(0, 12), seed + end) !== head.readUInt32LE(12)) return { end, stop: 'damaged' };
    const [kind, block, count] = [head.readUInt16LE(), head.readUIntLE(2, 6), head.readUInt32LE(8)];
    if (kind === kinds.end) return { end: end + headBytes, stop: 'closed' };
    if (kind === kinds.zero) {
      visitor.zero(block, count);
      end += headBytes;
      continue;
    }
    if (kind !== kinds.write || count > recordBlocksMax) return { end, stop: 'damaged' };
    const length = dataOffset(count) + count * blockBytes;
    if (head.length < length) return { end, stop: 'short' };
    const blocks = loggedBlocks(head, end);
    if (
      !blocks.every((each) => isIntact(seed, each, bytes.subarray(each.position, each.position + blockBytes)))
    )
      return { end, stop: 'damaged' };
    for (const [index, logged] of blocks.entries()) visitor.write(block + index, logged);
    end += length;
  }
};
