/**
 * A disk as a qcow2 file (QEMU's docs/interop/qcow2.txt, version 2). qemu-img needs a seekable output, and so a local
 * file as large as the data. This reads the disk twice instead: once to lay out the tables, once to send the clusters.
 *
 *   header | refcount table | refcount blocks | L1 table | L2 tables | data
 */
import type { Extent } from '../../disk/port.ts';
import { blocksOf } from './blocks.ts';

const clusterBits = 16;
const clusterBytes = 2 ** clusterBits;
const pointersPerCluster = clusterBytes / 8;
const refcountsPerCluster = clusterBytes / 2;
/** In L1 and L2 entries: the cluster's refcount is exactly one. */
const copiedFlag = 1n << 63n;

/** Where each part starts, in clusters. */
interface Layout {
  readonly refcountBlocks: number;
  readonly l1: number;
  readonly l2: number;
  readonly data: number;
  readonly end: number;
}

/** The refcounts also count their own clusters, so their number is found by iteration. */
const planLayout = (l1Entries: number, l2Tables: number, dataClusters: number, blockCount = 1): Layout => {
  const refcountBlocks = 1 + Math.ceil(blockCount / pointersPerCluster);
  const l1 = refcountBlocks + blockCount;
  const l2 = l1 + Math.ceil(l1Entries / pointersPerCluster);
  const end = l2 + l2Tables + dataClusters;
  const needed = Math.ceil(end / refcountsPerCluster);
  return needed > blockCount
    ? planLayout(l1Entries, l2Tables, dataClusters, needed)
    : { refcountBlocks, l1, l2, data: l2 + l2Tables, end };
};

const header = (layout: Layout, sizeBytes: number, l1Entries: number): Buffer => {
  const bytes = Buffer.alloc(clusterBytes);
  bytes.write('QFI\xfb', 0, 'latin1');
  bytes.writeUInt32BE(2, 4);
  bytes.writeUInt32BE(clusterBits, 20);
  bytes.writeBigUInt64BE(BigInt(sizeBytes), 24);
  bytes.writeUInt32BE(l1Entries, 36);
  bytes.writeBigUInt64BE(BigInt(layout.l1 * clusterBytes), 40);
  bytes.writeBigUInt64BE(BigInt(clusterBytes), 48);
  bytes.writeUInt32BE(layout.refcountBlocks - 1, 56);
  return bytes;
};

/** A table whose `slots` point to consecutive clusters from `firstTarget` on. */
const pointerTable = (
  clusters: number,
  slots: Iterable<number>,
  firstTarget: number,
  flags: bigint,
): Buffer => {
  const table = Buffer.alloc(clusters * clusterBytes);
  let target = firstTarget;
  for (const slot of slots) table.writeBigUInt64BE(BigInt(target++ * clusterBytes) | flags, slot * 8);
  return table;
};

/** `read` must give the same data both times. */
export async function* qcow2Stream(
  read: () => AsyncIterable<Extent>,
  sizeBytes: number,
): AsyncGenerator<Uint8Array> {
  const slotsByTable = new Map<number, number[]>();
  let dataClusters = 0;
  for await (const { index } of blocksOf(read(), clusterBytes)) {
    const table = Math.floor(index / pointersPerCluster);
    if (!slotsByTable.has(table)) slotsByTable.set(table, []);
    slotsByTable.get(table)?.push(index % pointersPerCluster);
    dataClusters++;
  }
  const l1Entries = Math.ceil(sizeBytes / clusterBytes / pointersPerCluster);
  const layout = planLayout(l1Entries, slotsByTable.size, dataClusters);
  const blockCount = layout.l1 - layout.refcountBlocks;

  yield header(layout, sizeBytes, l1Entries);
  yield pointerTable(layout.refcountBlocks - 1, Array(blockCount).keys(), layout.refcountBlocks, 0n);
  for (let block = 0; block < blockCount; block++) {
    const used = Math.min(refcountsPerCluster, layout.end - block * refcountsPerCluster);
    yield Buffer.alloc(clusterBytes).fill(Buffer.of(0, 1), 0, used * 2);
  }
  yield pointerTable(layout.l2 - layout.l1, slotsByTable.keys(), layout.l2, copiedFlag);
  let nextCluster = layout.data;
  for (const slots of slotsByTable.values()) {
    yield pointerTable(1, slots, nextCluster, copiedFlag);
    nextCluster += slots.length;
  }
  for await (const { bytes } of blocksOf(read(), clusterBytes)) yield bytes;
}
