/**
 * The objects of a backup: one for each 1 MiB block that is not all zeros and not the same in the parent backup, and
 * a manifest. The manifest lists every block of the volume that has data, in ascending order:
 *
 *   block index (4 bytes) | pages, if it is sparse (1) | depth of the backup that has the object, 0 for the full one (3) | SHA-256 (32)
 *
 * So a restore reads one manifest and each block once, however long the chain is.
 */
import { hash } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Extent } from '../../disk/port.ts';
import type { Block } from '../image/blocks.ts';
import type { Archive, Folder } from '../records.ts';
import type { Folders } from './folders.ts';
import { blockBytes, extentsOfSparse, sparseBytes, storedBlocksOf } from './sparse-block.ts';

const entryBytes = 40;
const [pagesOffset, depthOffset, hashOffset] = [4, 5, 8];
const manifestName = 'manifest-v1';
const parallelBatchesMax = 4;
const batchBlocksMax = 16;
/** A restore reads as much at once as a backup stores. */
const readBlocksMax = parallelBatchesMax * batchBlocksMax;
const readBytesMax = parallelBatchesMax * blockBytes;

/** Is this the length of a manifest for a volume of that size? */
export const isManifestLength = (length: number, sizeBytes: number): boolean =>
  length % entryBytes === 0 && length <= (sizeBytes / blockBytes) * entryBytes;

const depthAt = (manifest: Buffer, entry: number): number => manifest.readUIntBE(entry + depthOffset, 3);

const blockName = (index: number): string => String(index).padStart(8, '0');

const readVerified = async (
  folders: Folders,
  object: {
    readonly folder: Folder;
    readonly name: string;
    readonly length: number;
    readonly sha256: string;
  },
  signal: AbortSignal,
): Promise<Buffer> => {
  const { folder, name, length, sha256 } = object;
  const bytes = await folders.get(folder, name, length, signal);
  if (hash('sha256', bytes) !== sha256)
    throw new ShoalError(
      'UNPROCESSABLE',
      `the object ${folder.container}/${folder.prefix}${name} was changed`,
    );
  return bytes;
};

/** That of the last archive in the chain. */
const readManifest = async (
  folders: Folders,
  chain: readonly Archive[],
  signal: AbortSignal,
): Promise<Buffer> => {
  const last = chain.at(-1);
  if (!last) return Buffer.alloc(0);
  const { folder, manifestBytes: length, manifestHash: sha256 } = last;
  return readVerified(folders, { folder, name: manifestName, length, sha256 }, signal);
};

/** Small blocks are stored side by side, so that they share their syncs. A whole block ends its batch. */
async function* batchesOf(blocks: AsyncIterable<Block>): AsyncGenerator<Block[]> {
  let [batch, bytes]: [Block[], number] = [[], 0];
  for await (const block of blocks) {
    batch.push(block);
    bytes += block.bytes.length;
    if (batch.length < batchBlocksMax && bytes < blockBytes) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}

interface NewArchive {
  readonly folder: Folder;
  /** The chain from the full backup on, and empty for a full backup. */
  readonly parents: readonly Archive[];
  /** Every host can read sparse blocks. */
  readonly maySparse: boolean;
}

export const writeArchive = async (
  folders: Folders,
  { folder, parents, maySparse }: NewArchive,
  extents: AsyncIterable<Extent>,
  signal: AbortSignal,
): Promise<Archive> => {
  const inherited = await readManifest(folders, parents, signal);
  let manifest = Buffer.alloc(entryBytes * 1024);
  let manifestBytes = 0;

  async function* changedBlocks(): AsyncGenerator<Block> {
    let cursor = 0;
    for await (const block of storedBlocksOf(extents, maySparse)) {
      while (cursor < inherited.length && inherited.readUInt32BE(cursor) < block.index) cursor += entryBytes;
      const old = inherited.subarray(cursor, cursor + entryBytes);
      const { pages, bytes } = block;
      const digest = hash('sha256', bytes, 'buffer');
      const isSame = digest.equals(old.subarray(hashOffset)) && old.readUInt32BE(0) === block.index;
      if (manifestBytes === manifest.length) manifest = Buffer.concat([manifest], manifestBytes * 2);
      manifest.writeUInt32BE(block.index, manifestBytes);
      manifest.writeUInt8(pages, manifestBytes + pagesOffset);
      manifest.writeUIntBE(isSame ? depthAt(old, 0) : parents.length, manifestBytes + depthOffset, 3);
      manifest.set(digest, manifestBytes + hashOffset);
      manifestBytes += entryBytes;
      if (!isSame) yield { index: block.index, bytes };
    }
  }

  const stored = await mapLimit(batchesOf(changedBlocks()), parallelBatchesMax, (batch) =>
    mapLimit(batch, batchBlocksMax, ({ index, bytes }) =>
      folders.put(folder, blockName(index), bytes, signal),
    ),
  );
  const complete = manifest.subarray(0, manifestBytes);
  await folders.put(folder, manifestName, complete, signal);
  return {
    folder,
    manifestBytes,
    manifestHash: hash('sha256', complete),
    objectCount: stored.flat().length + 1,
  };
};

/** The data of the last archive in the chain. Throws if an object is missing or was changed. */
export async function* readArchive(
  folders: Folders,
  chain: readonly Archive[],
  signal: AbortSignal,
): AsyncGenerator<Extent> {
  const manifest = await readManifest(folders, chain, signal);
  const pagesAt = (at: number): number => manifest.readUInt8(at + pagesOffset);
  const lengthAt = (at: number): number => (pagesAt(at) > 0 ? sparseBytes(pagesAt(at)) : blockBytes);
  const readBlock = async (at: number): Promise<Extent[]> => {
    const index = manifest.readUInt32BE(at);
    const folder = chain[depthAt(manifest, at)]?.folder;
    if (!folder) throw new ShoalError('UNPROCESSABLE', 'an earlier backup of the chain is missing');
    const sha256 = manifest.toString('hex', at + hashOffset, at + entryBytes);
    const object = { folder, name: blockName(index), length: lengthAt(at), sha256 };
    const [offset, bytes] = [index * blockBytes, await readVerified(folders, object, signal)];
    return pagesAt(at) > 0 ? extentsOfSparse(offset, bytes) : [{ offset, bytes }];
  };
  for (let at = 0; at < manifest.length;) {
    const entries: number[] = [];
    let bytes = 0;
    for (; at < manifest.length && entries.length < readBlocksMax && bytes < readBytesMax; at += entryBytes) {
      entries.push(at);
      bytes += lengthAt(at);
    }
    for (const extents of await mapLimit(entries, readBlocksMax, readBlock)) yield* extents;
  }
}
