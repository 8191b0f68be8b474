/**
 * Derives a new root from an old one, copy on write. Only one group of leaves is in memory, so edits must ascend by leaf.
 * A group with many changes is written when the edit leaves it. Scattered changes wait for the end, and go to wide patches.
 */

import { assert } from '../../base/assert.ts';
import { blocksOf, isZeroBlock } from '../blocks.ts';
import { giveBuffer, takeBuffer } from '../buffers.ts';
import {
  foldBlocksMin,
  groupBlocks,
  groupLeaves,
  leafBlocks,
  nodeChildren,
  packSlotsMax,
  type WideLimits,
  waitingEntriesMax,
} from '../limits.ts';
import type { PackReader } from '../pack/pack-reader.ts';
import type { PackWriter } from '../pack/pack-writer.ts';
import { blockBytes } from '../port.ts';
import type { BlobRef, PackRef, Root } from '../record.ts';
import type { TakeTurns } from '../turns.ts';
import type { BlockMaps } from './block-map.ts';
import { blocksIn, endOf, layOver, pushEntry, splitEntries } from './extents.ts';
import { changeGroup, type GroupChange } from './leaf-group.ts';
import { type Entry, encodeNode } from './node.ts';
import { changeWidePatches } from './wide-patches.ts';

export interface MapEditor {
  write(block: number, bytes: Uint8Array): Promise<void>;
  zero(block: number, count: number): Promise<void>;
  /** Rewrites whatever of a leaf lies in the given packs: its blocks, its node and its ancestors. */
  relocate(leaf: number, packIds: ReadonlySet<string>): Promise<void>;
  finish(): Promise<Root>;
}

/** From `block` on, the first block that a trim may have to change, or `end`. */
export type NextToZero = (block: number, end: number) => Promise<number>;

export interface EditorParts {
  readonly maps: BlockMaps;
  readonly packs: PackReader;
  /** Whether every host can read patches. */
  readonly mayPatch: boolean;
  /** The same for wide patches and pack tables. */
  readonly mayPatchWidely: boolean;
  readonly wideLimits: WideLimits;
  readonly takeTurns: TakeTurns;
  readonly nextToZero: NextToZero;
}

type Stored = Entry & { readonly pack: PackRef };

interface OpenGroup extends GroupChange {
  entries: readonly Entry[];
  /** Newer than `entries`. */
  fresh: Entry[];
  readonly moves: Map<number, ReadonlySet<string>>;
}

const settle = (open: OpenGroup): void => {
  [open.entries, open.fresh] = [layOver(open.entries, open.fresh), []];
};
const change = (open: OpenGroup, entry: Entry): void => {
  const last = open.fresh.at(-1);
  if (last && entry.start < endOf(last)) settle(open);
  pushEntry(open.fresh, entry);
};

const innerEntries = (children: Map<number, BlobRef>): Entry[] =>
  [...children]
    .sort(([a], [b]) => a - b)
    .map(([start, { count, pack, slot }]) => ({ start, count, pack, slot }));

export const mapEditor = (
  { maps, packs, mayPatch, mayPatchWidely, wideLimits, takeTurns, nextToZero }: EditorParts,
  writer: PackWriter,
  root: Root,
): MapEditor => {
  const baseBlocks = Math.ceil((root.base?.sizeBytes ?? 0) / blockBytes);
  const listedPacksMax = mayPatchWidely ? wideLimits.listedPacksMax : Number.POSITIVE_INFINITY;
  /** The children of each changed directory. */
  const directories = new Map<number, Map<number, BlobRef>>();
  let top: Map<number, BlobRef> | undefined;
  let open: OpenGroup | undefined;
  const scattered: Entry[] = [];
  const written = new Set<number>();
  let lastLeaf = -1;
  /** Nodes are soon replaced and blocks are not. Mixed in one pack, dead nodes would be kept and backed up with the blocks. */
  const waiting: Parameters<typeof place>[] = [];
  let waitingEntries = 0;

  const place = async (parent: Map<number, BlobRef>, index: number, entries: readonly Entry[]) => {
    if (entries.length === 0) return void parent.delete(index);
    const ref = await writer.addBlob(() => encodeNode(entries, listedPacksMax));
    parent.set(index, ref);
    await (writer.drain() ?? takeTurns());
  };
  const placeWaiting = async (): Promise<void> => {
    writer.separate();
    waitingEntries = 0;
    for (const node of waiting.splice(0)) await place(...node);
  };
  const topChildren = async (): Promise<Map<number, BlobRef>> => {
    top ??= await maps.children(root.map);
    return top;
  };
  const writeGroup = async (group: GroupChange, put: typeof place): Promise<void> => {
    const index = Math.floor((group.group * groupLeaves) / nodeChildren);
    const directory = directories.get(index) ?? (await maps.children((await topChildren()).get(index)));
    directories.set(index, directory);
    for await (const node of changeGroup(maps, directory, group, { baseBlocks, mayPatch }))
      await put(directory, ...node);
  };
  /** The wide patches have older entries for the group, which must not stay above the new ones. */
  const writeDirectly = async (group: GroupChange): Promise<void> => {
    const older = await maps.locateWide(root.map, group.group * groupBlocks, groupBlocks);
    written.add(group.group);
    await writeGroup({ ...group, entries: layOver(older, group.entries) }, async (...node) => {
      waiting.push(node);
      waitingEntries += node[2].length + 1;
    });
    if (waitingEntries < waitingEntriesMax) return;
    await placeWaiting();
    writer.separate();
  };
  const closeGroup = async (): Promise<void> => {
    if (!open) return;
    const group = open;
    open = undefined;
    settle(group);
    const isScattered = group.moves.size === 0 && blocksIn(group.entries) < foldBlocksMin;
    if (mayPatchWidely && isScattered && scattered.length < waitingEntriesMax)
      scattered.push(...group.entries);
    else await writeDirectly(group);
  };
  const groupOf = async (leaf: number): Promise<OpenGroup> => {
    assert(leaf >= lastLeaf, 'edits must ascend');
    lastLeaf = leaf;
    const group = Math.floor(leaf / groupLeaves);
    if (open?.group === group) return open;
    await closeGroup();
    open = { group, entries: [], fresh: [], moves: new Map() };
    return open;
  };
  const writeScattered = async (parent: Map<number, BlobRef>): Promise<void> => {
    const groups = splitEntries(scattered, groupBlocks);
    if (groups.size <= wideLimits.directGroupsMax) {
      for (const [group, entries] of groups) await writeDirectly({ group, entries });
      scattered.length = 0;
    }
    await placeWaiting();
    const passed = await changeWidePatches(maps, parent, { scattered, written }, wideLimits, (...node) =>
      place(parent, ...node),
    );
    if (passed.length === 0) return;
    // These groups will outlive the wide patches and the directories by far, so they get packs of their own.
    writer.separate();
    for (const [group, entries] of splitEntries(passed, groupBlocks))
      await writeGroup({ group, entries }, place);
    writer.separate();
  };

  const write: MapEditor['write'] = async (first, bytes) => {
    let group: OpenGroup | undefined;
    for (let index = 0; index * blockBytes < bytes.length; index++) {
      const start = first + index;
      if (!group || start % leafBlocks === 0) group = await groupOf(Math.floor(start / leafBlocks));
      const data = blocksOf(bytes, index);
      const { pack, slot } = isZeroBlock(data) ? { pack: null, slot: 0 } : writer.addBlock(data);
      change(group, { start, count: 1, pack, slot });
      const draining = writer.drain();
      if (draining) await draining;
    }
    await takeTurns();
  };
  /** Reads them together, because those of one pack lie side by side. */
  const move = async (entries: readonly Stored[]): Promise<void> => {
    const bytes = takeBuffer(entries.reduce((sum, { count }) => sum + count, 0) * blockBytes);
    let done = 0;
    const parts = entries.map(({ start, count, pack, slot }) => {
      done += count;
      return { start, pack, slot, into: blocksOf(bytes, done - count, count) };
    });
    await packs.readParts(parts);
    for (const { start, into } of parts) await write(start, into);
    giveBuffer(bytes);
  };

  return {
    write,
    async zero(first, count) {
      for (let block = first; block < first + count;) {
        // Discarding an empty disk must not rewrite its map.
        if (Math.floor(block / leafBlocks) !== lastLeaf) block = await nextToZero(block, first + count);
        if (block === first + count) return;
        const leaf = Math.floor(block / leafBlocks);
        const end = Math.min(first + count, (leaf + 1) * leafBlocks);
        change(await groupOf(leaf), { start: block, count: end - block, pack: null, slot: 0 });
        block = end;
        await takeTurns();
      }
    },
    async relocate(leaf, packIds) {
      const group = await groupOf(leaf);
      group.moves.set(leaf, packIds);
      settle(group);
      const stored = await maps.locate(root.map, leaf * leafBlocks, leafBlocks);
      const batch: Stored[] = [];
      let blocks = 0;
      for (const entry of layOver(stored, splitEntries(group.entries, leafBlocks).get(leaf) ?? [])) {
        if (!entry.pack || !packIds.has(entry.pack.id)) continue;
        if (blocks + entry.count > packSlotsMax) {
          await move(batch.splice(0));
          blocks = 0;
        }
        batch.push(entry as Stored);
        blocks += entry.count;
      }
      await move(batch);
    },
    async finish() {
      await closeGroup();
      if (lastLeaf < 0) return root;
      const parent = await topChildren();
      await writeScattered(parent);
      for (const [index, children] of directories) await place(parent, index, innerEntries(children));
      const entries = innerEntries(parent);
      return {
        ...root,
        map: entries.length > 0 ? await writer.addBlob(() => encodeNode(entries, listedPacksMax)) : null,
      };
    },
  };
};
