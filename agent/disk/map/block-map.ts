/**
 * Reads block maps: immutable trees of three levels (top, directory, leaf) whose nodes load on demand.
 *
 * From format level 6 on, a directory may also hold a **patch** for each group of 16 leaves. It is a node like a leaf,
 * whose entries are newer than those of the group's leaves. Scattered writes then rewrite one small node per group.
 *
 * From level 12 on, the top node may also hold **wide patches** over ranges of many groups (`wide-patches.ts`). Their
 * entries count from the disk's first block, and are newer than those of every smaller range.
 */
import { type DiskSizes, smallDiskSizes } from '../../../proto/host-sizes.ts';
import { groupLeaves, leafBlocks, nodeChildren, widePatchSpans } from '../limits.ts';
import { openLru } from '../lru.ts';
import type { PackReader } from '../pack/pack-reader.ts';
import type { BlobRef } from '../record.ts';
import { cutEntry, endOf, layOver } from './extents.ts';
import {
  type Entry,
  entriesOf,
  entryAt,
  entryCount,
  indexNear,
  isWide,
  type MapNode,
  openNodeDecoder,
} from './node.ts';

export interface BlockMaps {
  node(ref: BlobRef): MapNode | Promise<MapNode>;
  /** Of an inner node, by their number within it. */
  children(ref: BlobRef | null | undefined): Promise<Map<number, BlobRef>>;
  /** The first leaf from `from` on whose range has an entry, or else `end`. It loads no leaf, and holes cost nothing. */
  nextLeaf(map: BlobRef | null, from: number, end: number): Promise<number>;
  /** The entries within the range, cut to it, with `start` counted from the disk's first block. */
  locate(map: BlobRef | null, block: number, count: number): Promise<Entry[]>;
  /** As `locate`, of the wide patches alone. The range must lie within one group. */
  locateWide(map: BlobRef | null, block: number, count: number): Promise<readonly Entry[]>;
}

export const blobKey = ({ pack, slot }: BlobRef): string => pack.id + slot;

/** The number, within its directory, of the patch over a leaf. Patches follow the leaves. */
export const patchNumber = (leaf: number): number =>
  nodeChildren + Math.floor((leaf % nodeChildren) / groupLeaves);

/** The number, within the top node, of a level's wide patch over a block. It makes that node wide, so no old release misreads it. */
export const widePatchNumber = (level: number, block: number): number =>
  (level + 1) * 0x10000 + Math.floor(block / (widePatchSpans[level] as number));

type Children = ReadonlyMap<number, BlobRef>;

/** The children of a top node, by kind. */
export const splitTop = (
  top: Children,
): { readonly directories: Children; readonly widePatches: Children } => ({
  directories: new Map([...top].filter(([number]) => number < nodeChildren)),
  widePatches: new Map([...top].filter(([number]) => number >= nodeChildren)),
});

/** The entries of a node from block `from` to `to`, cut to that range and moved by `shift`. */
const entriesWithin = (node: MapNode | undefined, from: number, to: number, shift: number): Entry[] => {
  const found: Entry[] = [];
  if (!node) return found;
  for (let index = indexNear(node, from); index < entryCount(node); index++) {
    const entry = entryAt(node, index);
    if (entry.start >= to) break;
    if (endOf(entry) > from)
      found.push(cutEntry(entry, Math.max(entry.start, from), Math.min(endOf(entry), to), shift));
  }
  return found;
};

/** What a patch says of one leaf, with `start` counted from the leaf's first block. */
export const patchEntries = (patch: MapNode | undefined, leaf: number): Entry[] => {
  const first = (leaf % groupLeaves) * leafBlocks;
  return entriesWithin(patch, first, first + leafBlocks, -first);
};

const childOf = (node: MapNode | undefined, index: number): BlobRef | undefined => {
  if (!node || entryCount(node) === 0) return undefined;
  const { start, pack, slot, count } = entryAt(node, indexNear(node, index));
  return start === index && pack ? { pack, slot, count } : undefined;
};

/** The number of the first child from `index` on, or infinity. */
const childFrom = (node: MapNode | undefined, index: number): number => {
  if (node)
    for (let at = indexNear(node, index); at < entryCount(node); at++) {
      const { start } = entryAt(node, at);
      if (start >= index) return start;
    }
  return Number.POSITIVE_INFINITY;
};

/** The first block from `block` on that a node has an entry for, or infinity. */
const blockFrom = (node: MapNode | undefined, block: number): number => {
  if (node)
    for (let at = indexNear(node, block); at < entryCount(node); at++) {
      const entry = entryAt(node, at);
      if (endOf(entry) > block) return Math.max(block, entry.start);
    }
  return Number.POSITIVE_INFINITY;
};

export const openBlockMaps = (packs: PackReader, sizes: DiskSizes = smallDiskSizes): BlockMaps => {
  const cache = openLru<MapNode>(sizes.nodeCacheBytes, ({ weight }) => weight);
  const decode = openNodeDecoder(sizes.knownPacks);
  const node: BlockMaps['node'] = (ref) =>
    cache.get(blobKey(ref), async () => decode(await packs.blob(ref), ref.pack));
  const child = (parent: MapNode | undefined, index: number): MapNode | Promise<MapNode> | undefined => {
    const ref = childOf(parent, index);
    return ref && node(ref);
  };
  const wideWithin = async (top: MapNode, from: number, to: number): Promise<readonly Entry[]> => {
    let found: readonly Entry[] = [];
    for (const level of widePatchSpans.keys())
      found = layOver(entriesWithin(await child(top, widePatchNumber(level, from)), from, to, 0), found);
    return found;
  };
  /** As `nextLeaf`, of the wide patches alone. */
  const nextWideLeaf = async (top: MapNode, from: number, end: number): Promise<number> => {
    const block = from * leafBlocks;
    let next = end;
    for (const level of widePatchSpans.keys()) {
      let number = childFrom(top, widePatchNumber(level, block));
      for (; number <= widePatchNumber(level, next * leafBlocks - 1); number = childFrom(top, number + 1)) {
        const found = blockFrom(await child(top, number), block);
        next = Math.min(next, Math.floor(found / leafBlocks));
      }
    }
    return next;
  };

  return {
    node,
    async children(ref) {
      const children = new Map<number, BlobRef>();
      for (const { start, pack, slot, count } of ref ? entriesOf(await node(ref)) : [])
        if (pack) children.set(start, { pack, slot, count });
      return children;
    },
    async nextLeaf(map, from, limit) {
      const top = map ? await node(map) : undefined;
      const end = top && isWide(top) ? await nextWideLeaf(top, from, limit) : limit;
      for (let leaf = from; leaf < end;) {
        const first = childFrom(top, Math.floor(leaf / nodeChildren)) * nodeChildren;
        leaf = Math.max(leaf, first);
        if (leaf >= end) break;
        const directory = await child(top, first / nodeChildren);
        const own = first + Math.min(nodeChildren, childFrom(directory, leaf - first));
        const patched = first + (childFrom(directory, patchNumber(leaf)) - nodeChildren) * groupLeaves;
        leaf = Math.max(leaf, Math.min(own, patched));
        if (leaf >= end || leaf === first + nodeChildren) continue;
        if (leaf === own || patchEntries(await child(directory, patchNumber(leaf)), leaf).length > 0)
          return leaf;
        leaf += 1;
      }
      return end;
    },
    async locate(map, block, count) {
      const found: Entry[] = [];
      if (!map) return found;
      const top = await node(map);
      const end = block + count;
      for (let leaf = Math.floor(block / leafBlocks); leaf * leafBlocks < end; leaf++) {
        const first = leaf * leafBlocks;
        const [from, to] = [Math.max(block, first), Math.min(end, first + leafBlocks)];
        const within = (each: MapNode | undefined, origin: number): Entry[] =>
          entriesWithin(each, from - origin, to - origin, origin);
        const directory = await child(top, Math.floor(leaf / nodeChildren));
        const older = within(await child(directory, leaf % nodeChildren), first);
        const patch = await child(directory, patchNumber(leaf));
        const inGroup = layOver(older, within(patch, first - (leaf % groupLeaves) * leafBlocks));
        found.push(...(isWide(top) ? layOver(inGroup, await wideWithin(top, from, to)) : inGroup));
      }
      return found;
    },
    locateWide: async (map, block, count) => (map ? wideWithin(await node(map), block, block + count) : []),
  };
};
