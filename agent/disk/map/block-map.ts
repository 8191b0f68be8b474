/**
 * Reads block maps: immutable trees of three levels (top, directory, leaf) whose nodes load on demand.
 */
import { leafBlocks, nodeCacheBytesMax, nodeChildren } from '../limits.ts';
import { openLru } from '../lru.ts';
import type { PackReader } from '../pack/pack-reader.ts';
import type { BlobRef } from '../record.ts';
import { decodeNode, type Entry, entriesOf, entryAt, entryCount, indexNear, type MapNode } from './node.ts';

export interface BlockMaps {
  node(ref: BlobRef): MapNode | Promise<MapNode>;
  /** Of an inner node, by their number within it. */
  children(ref: BlobRef | null | undefined): Promise<Map<number, BlobRef>>;
  leaf(map: BlobRef | null, index: number): Promise<MapNode | undefined>;
  /** The entries within the range, cut to it, with `start` counted from the disk's first block. */
  locate(map: BlobRef | null, block: number, count: number): Promise<Entry[]>;
}

export const blobKey = ({ pack, slot }: BlobRef): string => pack.id + slot;

const childOf = (node: MapNode, index: number): BlobRef | undefined => {
  if (entryCount(node) === 0) return undefined;
  const { start, pack, slot, count } = entryAt(node, indexNear(node, index));
  return start === index && pack ? { pack, slot, count } : undefined;
};

const weigh = ({ packs, entries }: MapNode): number => 512 + entries.length + 400 * packs.length;

export const openBlockMaps = (packs: PackReader): BlockMaps => {
  const cache = openLru(nodeCacheBytesMax, weigh);
  const node: BlockMaps['node'] = (ref) =>
    cache.get(blobKey(ref), async () => decodeNode(await packs.blob(ref), ref.pack));
  const leaf: BlockMaps['leaf'] = async (map, index) => {
    const directory = map && childOf(await node(map), Math.floor(index / nodeChildren));
    const ref = directory && childOf(await node(directory), index % nodeChildren);
    return ref ? node(ref) : undefined;
  };
  return {
    node,
    leaf,
    async children(ref) {
      const entries = ref ? entriesOf(await node(ref)) : [];
      return new Map(
        entries.flatMap(({ start, pack, slot, count }) => (pack ? [[start, { pack, slot, count }]] : [])),
      );
    },
    async locate(map, block, count) {
      const found: Entry[] = [];
      const end = block + count;
      for (let first = block - (block % leafBlocks); first < end; first += leafBlocks) {
        const own = await leaf(map, first / leafBlocks);
        if (!own) continue;
        for (let index = indexNear(own, block - first); index < entryCount(own); index++) {
          const entry = entryAt(own, index);
          const start = first + entry.start;
          if (start >= end) break;
          const from = Math.max(start, block);
          const to = Math.min(start + entry.count, end);
          if (from < to)
            found.push({ start: from, count: to - from, pack: entry.pack, slot: entry.slot + from - start });
        }
      }
      return found;
    },
  };
};
