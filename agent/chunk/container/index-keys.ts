/**
 * The three kinds of keys of the chunk index, and their values:
 *
 *     e | ring position 2 | id 32 | fragment index 1   ->  container 6 | offset 4 | length 4
 *     s | ring position 2 | k, m and fragment index 3  ->  XOR of the ids, 32
 *     c | container 6                                  ->  a `Usage`
 *
 * Whole chunks have no fragment index, k or m.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import { ringPosition, wholeRing } from './position.ts';

export const [entryKind, sumKind, usageKind] = [0x65, 0x73, 0x63];
export const idBytes = 32;
const [prefixBytes, containerBytes] = [3, 6];

export interface Location {
  /** Twelve hex digits. The single files of a directory count as one container. */
  readonly container: string;
  /** 0 for a single file. A container starts with a header. */
  readonly at: number;
  readonly length: number;
}

export interface Usage {
  /** Batches up to here are indexed. */
  readonly end: number;
  /** Nothing will be appended, so a start need not look at it. */
  readonly isSealed: boolean;
  readonly chunks: number;
  readonly bytes: number;
  /** What only compaction can give back. */
  readonly deadBytes: number;
}

export const noUsage: Usage = { end: 0, isSealed: false, chunks: 0, bytes: 0, deadBytes: 0 };

const view = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** The first key of that kind at a ring position. */
export const keyAt = (kind: number, position: number): Uint8Array =>
  position < wholeRing.to ? Uint8Array.of(kind, position >>> 8, position & 0xff) : Uint8Array.of(kind + 1);

export const positionIn = (key: Uint8Array): number => view(key).readUInt16BE(1);

export const entryKey = (name: ChunkId): Buffer => {
  const fragment = name.slice(2 * idBytes + 1);
  const key = Buffer.allocUnsafe(prefixBytes + idBytes + (fragment ? 1 : 0));
  key[0] = entryKind;
  key.writeUInt16BE(ringPosition(name), 1);
  key.write(name.slice(0, 2 * idBytes), prefixBytes, 'hex');
  if (fragment) key[prefixBytes + idBytes] = Number(fragment);
  return key;
};

export const idIn = (entry: Uint8Array): Uint8Array => entry.subarray(prefixBytes, prefixBytes + idBytes);

export const nameIn = (entry: Uint8Array): ChunkId => {
  const [id, fragment] = [view(idIn(entry)).toString('hex'), entry[prefixBytes + idBytes]];
  return (fragment === undefined ? id : `${id}.${fragment}`) as ChunkId;
};

/** A stripe's id ends with its k and m, so a fragment's key ends with the three bytes of its group. */
export const sumKeyOf = (entry: Uint8Array): Buffer => {
  const group = entry.length > prefixBytes + idBytes ? entry.subarray(-3) : [];
  return Buffer.from([sumKind, ...entry.subarray(1, prefixBytes), ...group]);
};

/** Empty for chunks. For fragments: the last four digits of the stripe's id, and two for the index. */
export const groupIn = (sumKey: Uint8Array): string => view(sumKey).toString('hex', prefixBytes);

export const usageKey = (container: string): Buffer => Buffer.from(`63${container}`, 'hex');
export const containerIn = (key: Uint8Array): string => view(key).toString('hex', 1);

export const encodeLocation = ({ container, at, length }: Location): Buffer => {
  const value = Buffer.allocUnsafe(containerBytes + 8);
  value.write(container, 'hex');
  value.writeUInt32BE(at, containerBytes);
  value.writeUInt32BE(length, containerBytes + 4);
  return value;
};

/** A value of another shape gives a location in no container, which counts as absent. */
export const decodeLocation = (bytes: Uint8Array): Location => {
  if (bytes.length !== containerBytes + 8) return { container: '', at: 0, length: 0 };
  const value = view(bytes);
  return {
    container: value.toString('hex', 0, containerBytes),
    at: value.readUInt32BE(containerBytes),
    length: value.readUInt32BE(containerBytes + 4),
  };
};

export const encodeUsage = ({ end, isSealed, chunks, bytes, deadBytes }: Usage): Buffer => {
  const value = Buffer.allocUnsafe(40);
  for (const [at, number] of [end, Number(isSealed), chunks, bytes, deadBytes].entries())
    value.writeDoubleBE(number, at * 8);
  return value;
};

export const decodeUsage = (stored: Uint8Array | undefined): Usage => {
  if (stored?.length !== 40) return noUsage;
  const number = (at: number): number => view(stored).readDoubleBE(at * 8);
  return {
    end: number(0),
    isSealed: number(1) === 1,
    chunks: number(2),
    bytes: number(3),
    deadBytes: number(4),
  };
};

export const xorInto = (sum: Uint8Array, bytes: Uint8Array): Uint8Array => {
  for (let at = 0; at < idBytes; at++) sum[at] = (sum[at] ?? 0) ^ (bytes[at] ?? 0);
  return sum;
};

export const isZero = (sum: Uint8Array): boolean => sum.every((byte) => byte === 0);
