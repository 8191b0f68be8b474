/** Finds the chunks that a disk, its snapshots and its pins still need. It throws if any node cannot be read. */
import { chunksOfImage } from '../image/base-images.ts';
import { cleanSlotsMax, nodeChildren, smallPackSlots, smallPacksMax } from '../limits.ts';
import { blobKey } from '../map/block-map.ts';
import { entriesOf } from '../map/node.ts';
import type { UsedChunk } from '../pack/inventory.ts';
import { packBytes } from '../pack/pack-reader.ts';
import type { BlobRef, DiskRecord, PackRef, Root } from '../record.ts';
import type { Store } from '../store.ts';

interface PackUse {
  readonly id: string;
  readonly slots: number;
  live: number;
  /** Rewriting these leaves frees the pack. */
  readonly leaves: number[];
}

export interface Survey {
  readonly chunks: ReadonlyMap<string, UsedChunk>;
  /** Packs that only the disk itself uses. Rewriting any other would take more space, not less. */
  readonly ownPacks: readonly PackUse[];
}

export const surveyDisk = async (
  { maps, images }: Store,
  record: DiskRecord,
  signal: AbortSignal,
): Promise<Survey> => {
  const chunks = new Map<string, UsedChunk>();
  const ownPacks = new Map<string, PackUse>();
  const visited = new Set<string>();

  /** Without a leaf, the pack stays where it is. */
  const use = ({ id, slots }: PackRef, count: number, leaf?: number): void => {
    if (!chunks.has(id)) {
      chunks.set(id, { id, length: packBytes(slots) });
      if (leaf !== undefined) ownPacks.set(id, { id, slots, live: 0, leaves: [] });
    }
    const own = ownPacks.get(id);
    if (!own || leaf === undefined) return;
    own.live += count;
    if (own.leaves.at(-1) !== leaf) own.leaves.push(leaf);
  };
  const isNew = (ref: BlobRef): boolean => !visited.has(blobKey(ref)) && Boolean(visited.add(blobKey(ref)));
  const walk = async ({ map, base }: Root, isOwn: boolean): Promise<void> => {
    if (base && isNew(base.manifest)) {
      use(base.manifest.pack, base.manifest.count);
      for (const chunk of chunksOfImage(await images.content(base))) chunks.set(chunk.id, chunk);
    }
    if (!map || !isNew(map)) return;
    const at = (leaf: number): number | undefined => (isOwn ? leaf : undefined);
    use(map.pack, map.count, at(0));
    for (const [number, directory] of await maps.children(map)) {
      if (!isNew(directory)) continue;
      use(directory.pack, directory.count, at(number * nodeChildren));
      for (const [index, ref] of await maps.children(directory)) {
        signal.throwIfAborted();
        if (!isNew(ref)) continue;
        const leaf = at(number * nodeChildren + index);
        use(ref.pack, ref.count, leaf);
        for (const { pack, count } of entriesOf(await maps.node(ref))) if (pack) use(pack, count, leaf);
      }
    }
  };
  for (const { root } of [...record.snapshots, ...record.pins]) await walk(root, false);
  await walk(record.root, true);
  return { chunks, ownPacks: [...ownPacks.values()] };
};

export interface Cleaning {
  readonly packIds: Set<string>;
  readonly leaves: Set<number>;
}

/** Rounds that rewrite the packs that are under half live, emptiest first, and merge small ones when there are many. */
export const planCleaning = ({ ownPacks }: Survey): Cleaning[] => {
  const isSmall = ({ slots }: PackUse): boolean => slots < smallPackSlots;
  const mergesSmall = ownPacks.filter(isSmall).length > smallPacksMax;
  const chosen = ownPacks.filter((pack) => 2 * pack.live < pack.slots || (mergesSmall && isSmall(pack)));
  if (!mergesSmall && chosen.reduce((sum, { slots, live }) => sum + slots - live, 0) < smallPackSlots)
    return [];
  const rounds: Cleaning[] = [];
  let slots = Number.POSITIVE_INFINITY;
  for (const { id, live, leaves } of chosen.sort((a, b) => a.live / a.slots - b.live / b.slots)) {
    if (slots + live > cleanSlotsMax) {
      rounds.push({ packIds: new Set(), leaves: new Set() });
      slots = 0;
    }
    slots += live;
    rounds.at(-1)?.packIds.add(id);
    for (const leaf of leaves) rounds.at(-1)?.leaves.add(leaf);
  }
  return rounds;
};
