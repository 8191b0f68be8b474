/**
 * A block of a log: events of one moment. They name the same people and places, so many of them are kept and sent as zstd:
 * 64 uploads are 1.4 KB in place of 17, on the disk of every holder.
 */
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { codec } from '../../proto/codec.ts';
import { ShoalError } from '../../proto/error.ts';
import { packedBytesMin, unpackedBytesMax } from './limits.ts';

const list = codec<readonly unknown[]>('journal events');
/** Version 1 was a single event, version 2 a list. */
const blocks = codec<unknown>('journal block', [
  (event: unknown) => [event],
  (events: readonly unknown[]) => events,
]);

/** Of the event alone, not packed. Throws for what cannot be encoded. */
export const eventBytes = (event: unknown): number => list.encode([event]).length;

export const encodeBlock = (events: readonly unknown[]): Uint8Array => {
  const bytes = list.encode(events);
  return blocks.encode(bytes.length < packedBytesMin ? events : zstdCompressSync(bytes));
};

const unpack = (packed: Uint8Array): readonly unknown[] => {
  try {
    return list.decode(zstdDecompressSync(packed, { maxOutputLength: unpackedBytesMax }));
  } catch (cause) {
    throw new ShoalError('DAMAGED', 'Cannot unpack a journal block', { cause });
  }
};

/** Throws DAMAGED on what no `encodeBlock` wrote, also where it is more than a host may make. */
export const decodeBlock = (block: Uint8Array): readonly unknown[] => {
  const held = blocks.decode(block);
  const events = held instanceof Uint8Array ? unpack(held) : held;
  if (!Array.isArray(events))
    throw new ShoalError('DAMAGED', 'Cannot read a journal block: it is not a list');
  return events;
};
