/** Finds the chunks that a disk, its snapshots and its pins still need. It throws if any node cannot be read. */
import { chunksOfImage } from '../image/base-images.ts';
import {
  cleanSlotsMax,
  groupLeaves,
  nodeChildren,
  scatteredBlocksMax,
  scatteredPacksMin,
  smallPackSlots,
  smallPacksMax,
} from '../limits.ts';
import { blobKey, patchEntries, patchNumber } from '../map/block-map.ts';
import { layOver } from '../map/extents.ts';
import { type Entry, entriesOf } from '../map/node.ts';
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

/** A leaf that takes many requests to read, and the packs that hold only a little of it. */
export interface Scattered {
  readonly leaf: number;
  readonly packIds: ReadonlySet<string>;
  readonly blocks: number;
}

export interface Survey {
  readonly chunks: ReadonlyMap<string, UsedChunk>;
  /** Packs that only the disk itself uses. Rewriting any other would take more space, not less. */
  readonly ownPacks: readonly PackUse[];
  /** The first ones, ascending. */
  readonly scattered: readonly Scattered[];
}

/** Bounds the memory of a survey. The next one finds more. */
const scatteredLeavesMax = 256;

const blocksByPack = (entries: readonly Entry[]): Map<string, { readonly pack: PackRef; count: number }> => {
  const uses = new Map<string, { readonly pack: PackRef; count: number }>();
  for (const { pack, count } of entries) {
    const known = pack && uses.get(pack.id);
    if (known) known.count += count;
    else if (pack) uses.set(pack.id, { pack, count });
  }
  return uses;
};

/** `inherited` names the packs that a clone shares with other disks. They never count as scattered. */
export const surveyDisk = async (
  { maps, images, openTurns }: Store,
  record: DiskRecord,
  signal: AbortSignal,
  inherited: ReadonlySet<string> = new Set(),
): Promise<Survey> => {
  const takeTurns = openTurns();
  const chunks = new Map<string, UsedChunk>();
  const ownPacks = new Map<string, PackUse>();
  const scattered: Scattered[] = [];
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
  const useEntries = (entries: readonly Entry[], leaf: number | undefined): void => {
    const uses = [...blocksByPack(entries).values()];
    for (const { pack, count } of uses) use(pack, count, leaf);
    if (leaf === undefined || scattered.length >= scatteredLeavesMax) return;
    const small = uses.filter(
      ({ pack: { id }, count }) => count < scatteredBlocksMax && ownPacks.has(id) && !inherited.has(id),
    );
    if (small.length < scatteredPacksMin) return;
    const blocks = small.reduce((sum, { count }) => sum + count, 0);
    scattered.push({ leaf, blocks, packIds: new Set(small.map(({ pack }) => pack.id)) });
  };
  const isNew = (key: string): boolean => !visited.has(key) && Boolean(visited.add(key));
  /** Entries that a patch hides keep nothing alive, so a leaf is visited again under each patch. */
  const walkGroup = async (children: Map<number, BlobRef>, first: number, isOwn: boolean): Promise<void> => {
    const patchRef = children.get(patchNumber(first));
    const patch = patchRef && (await maps.node(patchRef));
    if (patchRef) use(patchRef.pack, patchRef.count, isOwn ? first : undefined);
    for (let leaf = first; leaf < first + groupLeaves; leaf++) {
      const ref = children.get(leaf % nodeChildren);
      const newer = patchEntries(patch, leaf);
      const patchKey = patchRef && newer.length > 0 ? `${blobKey(patchRef)}/${leaf}` : '';
      if (!(ref || patchKey) || !isNew(`${ref ? blobKey(ref) : ''}+${patchKey}`)) continue;
      if (ref) use(ref.pack, ref.count, isOwn ? leaf : undefined);
      useEntries(layOver(ref ? entriesOf(await maps.node(ref)) : [], newer), isOwn ? leaf : undefined);
      await takeTurns();
      signal.throwIfAborted();
    }
  };
  const walk = async ({ map, base }: Root, isOwn: boolean): Promise<void> => {
    if (base && isNew(blobKey(base.manifest))) {
      use(base.manifest.pack, base.manifest.count);
      for (const chunk of chunksOfImage(await images.content(base))) chunks.set(chunk.id, chunk);
    }
    if (!map || !isNew(blobKey(map))) return;
    use(map.pack, map.count, isOwn ? 0 : undefined);
    for (const [number, directory] of await maps.children(map)) {
      if (!isNew(blobKey(directory))) continue;
      const first = number * nodeChildren;
      use(directory.pack, directory.count, isOwn ? first : undefined);
      const children = await maps.children(directory);
      for (let leaf = first; leaf < first + nodeChildren; leaf += groupLeaves)
        await walkGroup(children, leaf, isOwn);
    }
  };
  for (const { root } of [...record.snapshots, ...record.pins]) await walk(root, false);
  await walk(record.root, true);
  return { chunks, ownPacks: [...ownPacks.values()], scattered };
};

/** Rounds that gather the scattered blocks of each leaf in new packs. */
export const planGathering = ({ scattered }: Survey): Scattered[][] => {
  const rounds: Scattered[][] = [];
  let slots = Number.POSITIVE_INFINITY;
  for (const each of scattered) {
    if (slots + each.blocks > cleanSlotsMax) {
      rounds.push([]);
      slots = 0;
    }
    slots += each.blocks;
    rounds.at(-1)?.push(each);
  }
  return rounds;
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
