/**
 * Chunks of images, unpacked on this host's disk. They may be compressed or striped in the cluster, so they are fetched
 * whole, and a guest's small reads then cost no more fetches. The checksums stay in memory, so the files need no sync
 * and are removed at the next start.
 */
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ShoalError } from '../../../proto/error.ts';
import { KiB } from '../../../proto/units.ts';
import { partOfFile } from '../../chunk/disk/open-files.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import type { ContentStore, Piece } from '../../chunk/port.ts';
import { imageCacheChunksMax, imageFetchesMax } from '../limits.ts';
import { openLru } from '../lru.ts';

/** Fills `into` from byte `at` of the chunk on, verified. */
export type ReadImageChunk = (piece: Piece, at: number, into: Uint8Array) => Promise<void>;

interface Cached {
  readonly path: string;
  readonly checksums: Uint32Array;
}

/** An id names the stored bytes. A compressed chunk shares it with a plain chunk of those bytes, but decodes to others. */
const keyOf = ({ id, length, zstdBytes, iv }: Piece): string => `${id}/${length}/${zstdBytes}/${iv}`;

const sliceBytes = 16 * KiB;
const checksumsOf = (bytes: Uint8Array): Uint32Array =>
  Uint32Array.from({ length: Math.ceil(bytes.length / sliceBytes) }, (_, index) =>
    crc32(bytes.subarray(index * sliceBytes, (index + 1) * sliceBytes)),
  );

export const openChunkCache = async (
  { content, hasRoom }: { readonly content: Pick<ContentStore, 'read'>; hasRoom(): boolean },
  directory: string,
): Promise<ReadImageChunk> => {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const fetches = gate(imageFetchesMax);
  const remove = (path: string): void => void rm(path, { force: true }).catch(() => {});
  for (const name of await readdir(directory)) remove(join(directory, name));
  const recent = openLru<Buffer>(imageFetchesMax);
  const files = openLru<Cached>(
    imageCacheChunksMax,
    () => 1,
    ({ path }) => remove(path),
  );

  const fetch = (piece: Piece): Buffer | Promise<Buffer> =>
    recent.get(keyOf(piece), () =>
      fetches.run(async () => {
        const bytes = Buffer.allocUnsafe(piece.length);
        let at = 0;
        for await (const part of content.read({ kind: 'chunks', chunks: [piece] })) {
          bytes.set(part, at);
          at += part.length;
        }
        if (at === piece.length) return bytes;
        throw new ShoalError(
          'DAMAGED',
          `Cannot read chunk ${piece.id}: it has ${at} of ${piece.length} bytes`,
        );
      }),
    );
  /** A file that could not be written is noticed when it is read. */
  const store = async (piece: Piece): Promise<Cached> => {
    const bytes = await fetch(piece);
    const path = join(directory, crypto.randomUUID());
    if (hasRoom()) await writeFile(path, bytes, { mode: 0o600 }).catch(() => remove(path));
    return { path, checksums: checksumsOf(bytes) };
  };

  return async (piece, at, into) => {
    const { path, checksums } = await files.get(keyOf(piece), () => store(piece));
    const first = Math.floor(at / sliceBytes);
    const end = Math.min(piece.length, Math.ceil((at + into.length) / sliceBytes) * sliceBytes);
    const slices = Buffer.allocUnsafe(end - first * sliceBytes);
    const isRead = await partOfFile(path, first * sliceBytes, slices).catch(() => false);
    if (isRead && checksumsOf(slices).every((sum, index) => sum === checksums[first + index]))
      return void slices.copy(into, 0, at % sliceBytes);
    files.drop(keyOf(piece));
    (await fetch(piece)).copy(into, 0, at);
  };
};
