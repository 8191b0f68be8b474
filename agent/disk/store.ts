/** The compacted part of disks: reading a root, and deriving a new one. */
import type { SingleChunks } from '../chunk/port.ts';
import type { Tables } from '../table/port.ts';
import { blocksOf } from './blocks.ts';
import type { Cipher } from './cipher.ts';
import { type BaseImages, openBaseImages } from './image/base-images.ts';
import type { ReadImageChunk } from './image/chunk-cache.ts';
import { gapSlotsMax, leafBlocks } from './limits.ts';
import { type BlockMaps, openBlockMaps } from './map/block-map.ts';
import { type MapEditor, mapEditor } from './map/map-editor.ts';
import { type Inventory, openInventory } from './pack/inventory.ts';
import { openPackReader, type PackPart } from './pack/pack-reader.ts';
import { writePacks } from './pack/pack-writer.ts';
import { blockBytes } from './port.ts';
import type { DiskRecord, PackRef, Records, Root } from './record.ts';

export interface Store {
  readonly maps: BlockMaps;
  readonly images: BaseImages;
  readonly inventory: Inventory;
  read(root: Root, block: number, into: Uint8Array): Promise<void>;
  /** False only if all of that leaf's range is zeros. */
  hasData(root: Root, leaf: number): Promise<boolean>;
  /** The result is durable, and may be committed as long as the disk has the version of `disk`. */
  edit(disk: DiskRecord, signal: AbortSignal, work: (editor: MapEditor) => Promise<void>): Promise<Root>;
}

export const leafBytes = leafBlocks * blockBytes;

/** Unlike `Promise.all`, it leaves nothing running that could still write into a caller's buffer. */
export const allEnded = async (work: readonly Promise<void>[]): Promise<void> => {
  if (work.length > 1) await Promise.allSettled(work);
  for (const each of work) await each;
};

interface Batch {
  readonly pack: PackRef;
  readonly parts: PackPart[];
  end: number;
}

/** Scattered writes cut a range into many parts, but those of one pack still lie close together. */
const addToBatch = (batches: Batch[], pack: PackRef, part: PackPart): void => {
  const end = part.slot + part.into.length / blockBytes;
  const batch = batches.findLast((each) => each.pack.id === pack.id);
  if (batch && part.slot >= batch.end && part.slot - batch.end <= gapSlotsMax) {
    batch.parts.push(part);
    batch.end = end;
  } else batches.push({ pack, parts: [part], end });
};

export const openStore = (
  parts: {
    readonly tables: Pick<Tables, 'rows'>;
    readonly records: Records;
    readonly chunks: SingleChunks;
    readonly cipher: Cipher;
    readonly readImageChunk: ReadImageChunk;
  },
  stopping: AbortSignal,
): Store => {
  const { chunks, cipher } = parts;
  const packs = openPackReader(chunks, cipher, stopping);
  const maps = openBlockMaps(packs);
  const images = openBaseImages(packs, parts.readImageChunk);
  const inventory = openInventory(parts.tables, parts.records, chunks);

  const readBase = async ({ base }: Root, block: number, into: Uint8Array): Promise<void> => {
    if (base) await (await images.open(base)).read(block * blockBytes, into);
    else into.fill(0);
  };

  return {
    maps,
    images,
    inventory,
    async read(root, block, into) {
      const end = block + into.length / blockBytes;
      const reads: Promise<void>[] = [];
      const batches: Batch[] = [];
      let next = block;
      for (const { start, count, pack, slot } of await maps.locate(root.map, block, end - block)) {
        if (start > next) reads.push(readBase(root, next, blocksOf(into, next - block, start - next)));
        const part = blocksOf(into, start - block, count);
        if (pack) addToBatch(batches, pack, { slot, into: part });
        else part.fill(0);
        next = start + count;
      }
      if (next < end) reads.push(readBase(root, next, blocksOf(into, next - block, end - next)));
      for (const { pack, parts } of batches) reads.push(packs.readParts(pack, parts));
      await allEnded(reads);
    },
    async hasData({ map, base }, leaf) {
      if (await maps.leaf(map, leaf)) return true;
      return base !== null && (await images.open(base)).hasData(leaf * leafBytes, leafBytes);
    },
    edit: (disk, signal, work) =>
      writePacks({ inventory, cipher }, disk, signal, async (writer) => {
        const editor = mapEditor({ maps, packs }, writer, disk.root);
        await work(editor);
        return editor.finish();
      }),
  };
};
