/** Lists, reads, damages and removes stored chunks behind the back of whoever uses them. */
import { closeSync, globSync, openSync, readSync, statSync, truncateSync, writeSync } from 'node:fs';
import { basename } from 'node:path';
import { toHex } from '../../agent/base/bytes.ts';
import { decodeBatch, firstBlockCrc, headerBytesMax } from '../../agent/chunk/container/batch.ts';
import { wholeRing } from '../../agent/chunk/container/position.ts';
import { blockBytes } from '../../agent/chunk/limits.ts';
import { digestOfAll, emptyDigest } from '../../agent/chunk/local/census.ts';
import type { ChunkFiles } from '../../agent/chunk/local/chunk-files.ts';
import type { ChunkId } from '../../proto/ids.ts';

export interface Place {
  readonly path: string;
  readonly at: number;
  readonly length: number;
}

const withFile = <T>(path: string, flags: string, use: (fd: number) => T): T => {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
};

export const bytesAt = ({ path, at, length }: Place): Buffer => {
  const bytes = Buffer.alloc(length);
  withFile(path, 'r', (fd) => readSync(fd, bytes, 0, length, at));
  return bytes;
};

/** Inverts the byte at `offset` of what is stored there. */
export const damageAt = (place: Place, offset = place.length >> 1): void => {
  const inverted = bytesAt({ ...place, at: place.at + offset, length: 1 }).map((byte) => ~byte);
  withFile(place.path, 'r+', (fd) => writeSync(fd, inverted, 0, 1, place.at + offset));
};

/**
 * The records in the containers of another process's chunk directory, from their headers. A short record stays after its chunk
 * was deleted, and a damaged one after its repair, until compaction.
 */
export const recordsIn = (directory: string, shelf = 'chunk'): (Place & { readonly name: string })[] =>
  globSync(`${directory}/v2/${shelf}/*`).flatMap((path) => {
    const records = [];
    for (let at = 0; at < (statSync(path, { throwIfNoEntry: false })?.size ?? 0);) {
      const batch = decodeBatch(basename(path), at, bytesAt({ path, at, length: headerBytesMax }));
      records.push(...(batch?.records ?? []).map((record) => ({ ...record, path })));
      at = batch?.end ?? at + blockBytes;
    }
    const firstBlockOf = (place: Place) => bytesAt({ ...place, length: Math.min(place.length, blockBytes) });
    return records.filter((record) => firstBlockCrc(firstBlockOf(record)) === record.firstBlockCrc);
  });

/** Empties the containers of another process's chunk directory. Its index still lists their chunks. */
export const emptyContainers = (directory: string): void => {
  for (const path of globSync(`${directory}/v2/*/*`)) truncateSync(path);
};

/** @param filesOf the chunk files that would hold this name */
export const storedChunks = (filesOf: (name: string) => ChunkFiles) => ({
  /** As they are on disk, not verified. Empty when the chunk is not here. */
  bytesOf(name: string): Buffer {
    const place = filesOf(name).locate(name as ChunkId);
    return place ? bytesAt(place) : Buffer.alloc(0);
  },
  damage(name: string, offset?: number): void {
    const place = filesOf(name).locate(name as ChunkId);
    if (!place) throw new Error(`Cannot damage ${name}: it is not here`);
    damageAt(place, offset);
  },
  /** Nothing is queued for repair. Does nothing when the chunk is not here. */
  lose: (name: string): Promise<boolean> => filesOf(name).remove(name as ChunkId, () => true),
});
export type StoredChunks = ReturnType<typeof storedChunks>;

/** Ascending; with `directory`, only those that are stored in it. */
export const namesIn = async (files: ChunkFiles, directory?: string): Promise<ChunkId[]> =>
  (await Array.fromAsync(files.list()))
    .filter((name) => !directory || files.locate(name)?.directory === directory)
    .sort();

/** How the digest and the counts of whole chunks differ from a fresh walk, or undefined. Nothing may change meanwhile. */
export const untrueIndex = async (files: ChunkFiles): Promise<string | undefined> => {
  const sum = (await files.sums(wholeRing)).get('');
  const lengths = (await namesIn(files)).map((name) => files.locate(name)?.length ?? 0);
  const { chunks, usedBytes } = files.held();
  const kept = [sum ? toHex(sum) : emptyDigest, chunks, usedBytes].join();
  const walked = [await digestOfAll(files.list()), lengths.length, lengths.reduce((a, b) => a + b, 0)].join();
  return kept === walked ? undefined : `the index keeps ${kept}, and a walk finds ${walked}`;
};
