/** A group of leaves while it is edited. Changes go to its patch, and into a leaf once enough have gathered for that. */
import { foldBlocksMin, groupLeaves, leafBlocks, nodeChildren, patchEntriesMax } from '../limits.ts';
import type { BlobRef } from '../record.ts';
import { type BlockMaps, patchEntries, patchNumber } from './block-map.ts';
import { cutEntry, endOf, layOver, pushEntry } from './extents.ts';
import { type Entry, entriesOf } from './node.ts';

/** Leaves are numbered within the disk, and entries count from their leaf's first block. */
export interface LeafGroup {
  has(leaf: number): boolean;
  /** The entry must not cross the end of the leaf. */
  change(leaf: number, entry: Entry): void;
  entries(leaf: number): Promise<readonly Entry[]>;
  /** Has the leaf's node rewritten if it lies in one of these packs. */
  moveFrom(leaf: number, packIds: ReadonlySet<string>): void;
  /** Calls `place` for each child of the directory that changes. No entries: it is removed. */
  close(place: (child: number, entries: readonly Entry[]) => Promise<void>): Promise<void>;
}

interface Leaf {
  readonly number: number;
  readonly ref: BlobRef | undefined;
  /** Newer than the leaf's node. */
  patch: readonly Entry[];
  /** Newer still. */
  fresh: Entry[];
  mustMove: boolean;
}

/** Rewriting leaves is cheap while they take one slot for this many changed blocks. */
const blocksPerCheapSlot = 8;

const sum = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((total, item) => total + of(item), 0);
const blocksIn = ({ patch }: Leaf): number => sum(patch, ({ count }) => count);

/** The leaves that take in their part of the patch now. */
const chooseFolds = (leaves: readonly Leaf[], changedBlocks: number, mayPatch: boolean): Leaf[] => {
  const changed = leaves.filter(({ patch, mustMove }) => patch.length > 0 || mustMove);
  const slots = sum(changed, ({ ref }) => ref?.count ?? 1);
  if (!mayPatch || slots <= Math.max(1, changedBlocks / blocksPerCheapSlot)) return changed;
  const folds = changed.filter((leaf) => leaf.mustMove || blocksIn(leaf) >= foldBlocksMin);
  const rest = changed
    .filter((leaf) => !folds.includes(leaf))
    .sort((a, b) => b.patch.length - a.patch.length);
  while (sum(rest, ({ patch }) => patch.length) > patchEntriesMax) folds.push(...rest.splice(0, 1));
  return folds;
};

/** `directory` holds the children of the group's directory. Zeros are recorded only below `baseBlocks`, to hide the image. */
export const openLeafGroup = async (
  maps: BlockMaps,
  directory: ReadonlyMap<number, BlobRef>,
  member: number,
  { baseBlocks, mayPatch }: { readonly baseBlocks: number; readonly mayPatch: boolean },
): Promise<LeafGroup> => {
  const first = member - (member % groupLeaves);
  const patchRef = directory.get(patchNumber(first));
  const stored = patchRef && (await maps.node(patchRef));
  const leaves = Array.from({ length: groupLeaves }, (_, index): Leaf => {
    const number = first + index;
    const ref = directory.get(number % nodeChildren);
    return { number, ref, patch: patchEntries(stored, number), fresh: [], mustMove: false };
  });
  let changedBlocks = 0;

  const leafAt = (number: number): Leaf => leaves[number - first] as Leaf;
  const settle = (leaf: Leaf): void => {
    [leaf.patch, leaf.fresh] = [layOver(leaf.patch, leaf.fresh), []];
  };
  const withoutNeedlessZeros = ({ number }: Leaf, entries: readonly Entry[]): Entry[] => {
    const limit = baseBlocks - number * leafBlocks;
    return entries
      .filter(({ pack, start }) => pack || start < limit)
      .map((entry) => (entry.pack || endOf(entry) <= limit ? entry : cutEntry(entry, entry.start, limit)));
  };
  const resolved = async (leaf: Leaf): Promise<readonly Entry[]> => {
    settle(leaf);
    return layOver(leaf.ref ? entriesOf(await maps.node(leaf.ref)) : [], leaf.patch);
  };

  return {
    has: (leaf) => leaf >= first && leaf < first + groupLeaves,
    entries: (leaf) => resolved(leafAt(leaf)),
    change(number, entry) {
      const leaf = leafAt(number);
      const last = leaf.fresh.at(-1);
      if (last && entry.start < endOf(last)) settle(leaf);
      pushEntry(leaf.fresh, entry);
      changedBlocks += entry.count;
    },
    moveFrom(number, packIds) {
      const leaf = leafAt(number);
      leaf.mustMove ||= leaf.ref !== undefined && packIds.has(leaf.ref.pack.id);
    },
    async close(place) {
      for (const leaf of leaves) {
        settle(leaf);
        if (!leaf.ref) leaf.patch = withoutNeedlessZeros(leaf, leaf.patch);
      }
      for (const leaf of chooseFolds(leaves, changedBlocks, mayPatch)) {
        await place(leaf.number % nodeChildren, withoutNeedlessZeros(leaf, await resolved(leaf)));
        leaf.patch = [];
      }
      const entries: Entry[] = [];
      for (const [index, { patch }] of leaves.entries())
        for (const entry of patch)
          entries.push(cutEntry(entry, entry.start, endOf(entry), index * leafBlocks));
      await place(patchNumber(first), entries);
    },
  };
};
