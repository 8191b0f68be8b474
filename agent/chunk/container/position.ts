/** Where a chunk lies on the ring. The index is in this order, so every partition is one range of it. */
import type { ChunkId } from '../../../proto/ids.ts';
import { partitionOf } from '../../ring/partition.ts';
import type { Partition, Ring } from '../../ring/port.ts';

const positionBits = 16;
const idDigits = 64;

/** Ring positions, the end excluded. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export const wholeRing: Span = { from: 0, to: 2 ** positionBits };

/** A fragment has the position of its stripe. */
export const ringPosition = (name: ChunkId): number => partitionOf(name.slice(0, idDigits), positionBits);

/** How far a walk in ring order has come, from 0 to 1. */
export const positionOf = (name: ChunkId): number => ringPosition(name) / wholeRing.to;

/** The inverse of `partitionOf`. */
export const spanOf = (
  { partitionCount, splits }: Pick<Ring, 'partitionCount' | 'splits'>,
  partition: Partition,
): Span => {
  const bits = Math.log2(partitionCount);
  let prefix = partition % 2 ** (bits - splits);
  for (let bit = bits - splits; bit < bits; bit++) prefix = (prefix << 1) | ((partition >>> bit) & 1);
  const width = wholeRing.to / partitionCount;
  return { from: prefix * width, to: (prefix + 1) * width };
};
