/**
 * The numbers of partitions in row keys and table messages. Unlike in the ring, both halves of a split get new numbers,
 * so a number always means the same rows, and work that began before a split cannot be taken for work on one half.
 *
 *     number = root + 512 x (2^splits - 1 + branch)
 *
 * The root is the partition that the cluster was created with, and the branch is one of its 2^splits parts. A partition
 * that was never split has its number in the ring.
 */
import type { Partition, Ring } from '../../ring/port.ts';

/** 256 ordinary and 32 wide partitions fit. */
export const rootsMax = 512;

const nodeOf = (partition: Partition): number => Math.floor(partition / rootsMax) + 1;

const rowPartition = (root: Partition, splits: number, branch: number): Partition =>
  root + rootsMax * (2 ** splits - 1 + branch);

export const rootPartitionOf = (partition: Partition): Partition => partition % rootsMax;
export const depthOf = (partition: Partition): number => 31 - Math.clz32(nodeOf(partition));
export const branchOf = (partition: Partition): number => nodeOf(partition) - 2 ** depthOf(partition);

/** After so many splits: its ancestor, itself, or the first of its descendants. */
export const atDepth = (partition: Partition, splits: number): Partition =>
  rowPartition(rootPartitionOf(partition), splits, branchOf(partition) % 2 ** splits);

/** The partition that it was split from; undefined for a root. */
export const parentOf = (partition: Partition): Partition | undefined =>
  partition < rootsMax ? undefined : atDepth(partition, depthOf(partition) - 1);

/** Is it `ancestor`, or a part of it? */
export const isWithin = (partition: Partition, ancestor: Partition): boolean =>
  depthOf(partition) >= depthOf(ancestor) && atDepth(partition, depthOf(ancestor)) === ancestor;

/** What `find` gives for the partition, or else for the nearest ancestor for which it gives anything. */
export const inherited = <T>(
  partition: Partition,
  find: (partition: Partition) => T | undefined,
): T | undefined => {
  for (let at: Partition | undefined = partition; at !== undefined; at = parentOf(at)) {
    const found = find(at);
    if (found !== undefined) return found;
  }
  return undefined;
};

export type Counts = Pick<Ring, 'partitionCount' | 'rowPartitionCount' | 'splits'>;

/** How many ordinary partitions the cluster was created with. */
export const rootCountOf = ({ partitionCount, splits }: Counts): number => partitionCount >> splits;

/** The number of one of the ring's current partitions. */
export const fromRing = (ring: Counts, partition: Partition): Partition => {
  const roots = rootCountOf(ring);
  return partition >= ring.partitionCount
    ? roots + partition - ring.partitionCount
    : rowPartition(partition % roots, ring.splits, Math.floor(partition / roots));
};
