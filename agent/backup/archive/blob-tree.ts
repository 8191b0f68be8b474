/**
 * A stream of items of any length, in bounded memory. It is cut into blobs where the items' own bytes say so, and a stream
 * that differs in a few items therefore shares most blobs with the last one.
 *
 *   blob = zstd( (length: u32, version: u8, msgpack)... )
 */
import { promisify } from 'node:util';
import { crc32, zstdCompress, zstdDecompress } from 'node:zlib';
import { codec } from '../../../proto/codec.ts';
import { ShoalError } from '../../../proto/error.ts';
import { assert } from '../../base/assert.ts';
import { blobBytesMax, blobBytesMean, itemBytesMax, objectBytesMax, rootBlobsMax } from './limits.ts';
import type { BlobTree, Place } from './port.ts';

const itemCodec = codec<unknown>('an item of a backup');
const lengthBytes = 4;

export const writeTree = <Item>(
  putBlob: (blob: Uint8Array) => Promise<Place>,
): { add(item: Item): Promise<void>; end(): Promise<BlobTree> } => {
  let frames: Uint8Array[] = [];
  let bytes = 0;
  let items = 0;
  const blobs: Place[] = [];
  let above: ReturnType<typeof writeTree<Place>> | undefined;

  const cut = async (): Promise<void> => {
    const joined = Buffer.concat(frames);
    [frames, bytes] = [[], 0];
    blobs.push(await putBlob(await promisify(zstdCompress)(joined)));
    if (blobs.length > rootBlobsMax) above ??= writeTree(putBlob);
    if (above) for (const place of blobs.splice(0)) await above.add(place);
  };

  return {
    async add(item) {
      const encoded = itemCodec.encode(item);
      if (encoded.length > itemBytesMax)
        throw new ShoalError(
          'TOO_LARGE',
          `Cannot back up a record of ${encoded.length} bytes: the limit is ${itemBytesMax}`,
        );
      const length = Buffer.allocUnsafe(lengthBytes);
      length.writeUInt32BE(encoded.length);
      frames.push(length, encoded);
      bytes += lengthBytes + encoded.length;
      items++;
      if (bytes >= blobBytesMax || crc32(encoded) % blobBytesMean < encoded.length) await cut();
    },
    async end() {
      if (bytes > 0) await cut();
      const top = await above?.end();
      assert(blobs.length <= (top ? 0 : rootBlobsMax), 'the root of a tree reaches every blob');
      return { items, depth: top ? top.depth + 1 : 0, blobs: top?.blobs ?? blobs };
    },
  };
};

const malformed = (fault: string, cause?: unknown): ShoalError =>
  new ShoalError('DAMAGED', `Cannot read a part of the backup: ${fault}`, { cause });

/** Throws DAMAGED. */
export const decodeBlob = async (blob: Uint8Array): Promise<unknown[]> => {
  const joined = await promisify(zstdDecompress)(blob, { maxOutputLength: objectBytesMax }).catch((cause) =>
    Promise.reject(malformed('it is not zstd', cause)),
  );
  const items: unknown[] = [];
  for (let at = 0; at < joined.length;) {
    const start = at + lengthBytes;
    at = start > joined.length ? start : start + joined.readUInt32BE(at);
    if (at > joined.length) throw malformed('it ends within an item');
    items.push(itemCodec.decode(joined.subarray(start, at)));
  }
  return items;
};

/** Where `getBlob` gives undefined, that blob and all below it are skipped. Otherwise the number of items is checked. */
export async function* walkTree<Item>(
  tree: BlobTree,
  getBlob: (place: Place, depth: number) => Promise<Uint8Array | undefined>,
): AsyncGenerator<Item> {
  let count = 0;
  let hasSkipped = false;
  async function* walk(blobs: readonly Place[], depth: number): AsyncGenerator<Item> {
    for (const place of blobs) {
      const blob = await getBlob(place, depth);
      hasSkipped ||= !blob;
      const items = blob ? await decodeBlob(blob) : [];
      if (depth === 0) count += items.length;
      yield* depth === 0 ? (items as Item[]) : walk(items as Place[], depth - 1);
    }
  }
  yield* walk(tree.blobs, tree.depth);
  if (!hasSkipped && count !== tree.items) throw malformed(`it has ${count} items instead of ${tree.items}`);
}
