/**
 * Large buffers that are used again. V8 marks its whole heap for every 64 MiB of fresh ones, which was half the CPU time
 * of a sequential write. The chunk store's pool does not fit: its shared memory is slow to copy into block by block.
 */
import { KiB, MiB } from '../../proto/units.ts';
import { markStale } from '../base/mark-stale.ts';

const [pooledBytesMin, pooledBytesMax] = [4 * KiB, 4 * MiB];
const spareBytesMax = 64 * MiB;

const spare = new Map<number, ArrayBuffer[]>();
const lent = new WeakSet<ArrayBufferLike>();
let spareBytes = 0;

/** With whatever was in it. */
export const takeBuffer = (length: number): Buffer => {
  if (length < pooledBytesMin || length > pooledBytesMax) return Buffer.allocUnsafe(length);
  const size = 2 ** Math.ceil(Math.log2(length));
  const used = spare.get(size)?.pop();
  if (used) spareBytes -= size;
  const memory = used ?? Buffer.allocUnsafeSlow(size).buffer;
  lent.add(memory);
  return Buffer.from(memory, 0, length);
};

/** Optional, and only when no I/O can touch it any more, so not after a failure. Other buffers are ignored. */
export const giveBuffer = ({ buffer }: Uint8Array): void => {
  const size = buffer.byteLength;
  if (!lent.delete(buffer) || spareBytes + size > spareBytesMax) return;
  markStale(buffer);
  spareBytes += size;
  const list = spare.get(size) ?? [];
  list.push(buffer as ArrayBuffer);
  spare.set(size, list);
};
