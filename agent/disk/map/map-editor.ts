/** Derives a new root from an old one, copy on write. Only one leaf is in memory, so edits must ascend by leaf. */
import assert from 'node:assert/strict';
import { blocksOf, isZeroBlock } from '../blocks.ts';
import { leafBlocks, nodeChildren } from '../limits.ts';
import type { PackReader } from '../pack/pack-reader.ts';
import type { PackWriter } from '../pack/pack-writer.ts';
import { blockBytes } from '../port.ts';
import type { BlobRef, PackRef, Root } from '../record.ts';
import type { BlockMaps } from './block-map.ts';
import { type Entry, encodeNode, entriesOf } from './node.ts';

export interface MapEditor {
  write(block: number, bytes: Uint8Array): Promise<void>;
  zero(block: number, count: number): Promise<void>;
  /** Rewrites a leaf, its ancestors, and those of its blocks that lie in the given packs. */
  relocate(leaf: number, packIds: ReadonlySet<string>): Promise<void>;
  finish(): Promise<Root>;
}

export const mapEditor = (
  { maps, packs }: { readonly maps: BlockMaps; readonly packs: PackReader },
  writer: PackWriter,
  root: Root,
): MapEditor => {
  const baseBlocks = Math.ceil((root.base?.sizeBytes ?? 0) / blockBytes);
  /** Per block of the open leaf. Undefined: not in the map. Null: zeros. */
  const blockPacks = new Array<PackRef | null | undefined>(leafBlocks);
  const blockSlots = new Uint16Array(leafBlocks);
  /** The leaves of each changed directory. */
  const directories = new Map<number, Map<number, BlobRef>>();
  let top: Map<number, BlobRef> | undefined;
  let open = -1;
  let isOpen = false;

  const directoryOf = async (leaf: number): Promise<Map<number, BlobRef>> => {
    const index = Math.floor(leaf / nodeChildren);
    top ??= await maps.children(root.map);
    const directory = directories.get(index) ?? (await maps.children(top.get(index)));
    directories.set(index, directory);
    return directory;
  };
  const place = (parent: Map<number, BlobRef>, index: number, entries: readonly Entry[]): void => {
    if (entries.length === 0) parent.delete(index);
    else
      parent.set(
        index,
        writer.addBlob(() => encodeNode(entries)),
      );
  };
  const openEntries = (): Entry[] => {
    const entries: (Entry & { count: number })[] = [];
    for (let start = 0; start < leafBlocks; start++) {
      const pack = blockPacks[start];
      if (pack === undefined) continue;
      const slot = pack ? (blockSlots[start] ?? 0) : 0;
      const last = entries.at(-1);
      const continues = last?.pack === pack && last.start + last.count === start;
      if (continues && (!pack || last.slot + last.count === slot)) last.count += 1;
      else entries.push({ start, count: 1, pack, slot });
    }
    return entries;
  };
  const closeLeaf = async (): Promise<void> => {
    if (!isOpen) return;
    isOpen = false;
    place(await directoryOf(open), open % nodeChildren, openEntries());
    await writer.drain();
  };
  const openLeaf = async (leaf: number): Promise<void> => {
    if (isOpen && leaf === open) return;
    assert(leaf > open, 'edits must ascend');
    await closeLeaf();
    const node = await maps.leaf(root.map, leaf);
    blockPacks.fill(undefined);
    for (const { start, count, pack, slot } of node ? entriesOf(node) : [])
      for (let index = 0; index < count; index++) {
        blockPacks[start + index] = pack;
        blockSlots[start + index] = slot + index;
      }
    [open, isOpen] = [leaf, true];
  };
  const zeroBlock = (block: number): void => {
    blockPacks[block % leafBlocks] = block < baseBlocks ? null : undefined;
  };
  const innerEntries = (children: Map<number, BlobRef>): Entry[] =>
    [...children].sort(([a], [b]) => a - b).map(([start, ref]) => ({ start, ...ref }));

  const write: MapEditor['write'] = async (first, bytes) => {
    for (let index = 0; index * blockBytes < bytes.length; index++) {
      const block = first + index;
      if (index === 0 || block % leafBlocks === 0) await openLeaf(Math.floor(block / leafBlocks));
      const data = blocksOf(bytes, index);
      if (isZeroBlock(data)) zeroBlock(block);
      else {
        const { pack, slot } = writer.addBlock(data);
        blockPacks[block % leafBlocks] = pack;
        blockSlots[block % leafBlocks] = slot;
        const draining = writer.drain();
        if (draining) await draining;
      }
    }
  };

  return {
    write,
    async zero(first, count) {
      for (let block = first; block < first + count; ) {
        const leaf = Math.floor(block / leafBlocks);
        const end = Math.min(first + count, (leaf + 1) * leafBlocks);
        // Discarding a whole empty disk must not visit every block.
        const hasData = block < baseBlocks || leaf === open || (await maps.leaf(root.map, leaf));
        if (hasData) await openLeaf(leaf);
        for (; hasData && block < end; block++) zeroBlock(block);
        block = end;
      }
    },
    async relocate(leaf, packIds) {
      await openLeaf(leaf);
      for (const { start, count, pack, slot } of openEntries()) {
        if (!pack || !packIds.has(pack.id)) continue;
        const bytes = Buffer.allocUnsafe(count * blockBytes);
        await packs.read(pack, slot, bytes);
        await write(leaf * leafBlocks + start, bytes);
      }
    },
    async finish() {
      await closeLeaf();
      if (!top) return root;
      for (const [index, leaves] of directories) {
        place(top, index, innerEntries(leaves));
        await writer.drain();
      }
      const entries = innerEntries(top);
      return { ...root, map: entries.length > 0 ? writer.addBlob(() => encodeNode(entries)) : null };
    },
  };
};
