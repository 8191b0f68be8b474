/** Erasure coding of whole chunks, in pooled buffers and on a worker thread. */
import type { ChunkId } from '../../../proto/ids.ts';
import { offload } from '../../base/thread/offload.ts';
import { noteGarbage } from '../../base/young-garbage.ts';
import { bufferBytesMin } from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import { decodeFragments, encodeFragments, fragmentBytes } from './code.ts';
import { fragmentFileBytes, openFragment, sealFragment } from './fragment.ts';
import { fragmentName, knownCode, stripeIdOf } from './name.ts';

const encodeFile = (stripe: ChunkId, chunk: Uint8Array, index: number, into: Uint8Array): void => {
  const [bytes = new Uint8Array()] = encodeFragments(chunk, knownCode(stripe), [index]);
  sealFragment(stripe, { index, bytes, length: chunk.length }, into);
  noteGarbage(bytes);
};
const encodeFileOnThread = offload(import.meta.url, encodeFile);

const decodeChunk = (
  stripe: ChunkId,
  fragments: ReadonlyMap<number, Uint8Array>,
  length: number,
  into: Uint8Array,
): boolean => {
  const code = knownCode(stripe);
  return stripeIdOf(decodeFragments(fragments, code, length, into), code) === stripe;
};
const decodeChunkOnThread = offload(import.meta.url, decodeChunk);

const isFragmentFile = (name: ChunkId, file: Uint8Array): boolean => openFragment(name, file) !== undefined;
export const isWholeFragment = offload(import.meta.url, isFragmentFile);

/** Computes the files of these fragments one by one. Each is lent to `use`. Throws BAD_REQUEST for a stripe of no known code. */
export const eachFragmentFile = async (
  buffers: BufferPool,
  { stripe, bytes }: { readonly stripe: ChunkId; readonly bytes: Uint8Array },
  indexes: readonly number[],
  use: (name: ChunkId, file: Uint8Array) => Promise<void>,
): Promise<void> => {
  const length = fragmentFileBytes(fragmentBytes(bytes.length, knownCode(stripe)));
  for (const index of indexes) {
    // A shorter buffer would not be shared memory.
    const file = buffers.take(Math.max(length, bufferBytesMin)).subarray(0, length);
    try {
      await encodeFileOnThread(stripe, bytes, index, file);
      await use(fragmentName(stripe, index), file);
    } finally {
      buffers.give(file);
    }
  }
};

/** The chunk, in a buffer that the caller gives back. Undefined if it does not match the stripe's id. */
export const decodeStripe = async (
  buffers: BufferPool,
  stripe: ChunkId,
  fragments: ReadonlyMap<number, Uint8Array>,
  length: number,
): Promise<Uint8Array | undefined> => {
  const into = buffers.take(length).subarray(0, length);
  const isGood = await decodeChunkOnThread(stripe, fragments, length, into);
  if (!isGood) buffers.give(into);
  return isGood ? into : undefined;
};
