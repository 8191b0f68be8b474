/** Lists, reads, damages and removes stored chunks behind the back of whoever uses them. */
import { closeSync, openSync, readSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { ChunkFiles } from '../../agent/chunk/disk/chunk-files.ts';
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

const locate = (files: ChunkFiles, name: string): Place | undefined =>
  files.locate?.(name) ??
  files.directories.flatMap((directory) => {
    const path = join(
      directory.path,
      'v1',
      name.includes('.') ? 'fragment' : 'chunk',
      name.slice(0, 2),
      name,
    );
    const length = statSync(path, { throwIfNoEntry: false })?.size;
    return length === undefined ? [] : { path, at: 0, length };
  })[0];

/** @param filesOf the chunk files that would hold this name */
export const storedChunks = (filesOf: (name: string) => ChunkFiles) => ({
  /** As they are on disk, not verified. Empty when the chunk is not here. */
  bytesOf(name: string): Buffer {
    const place = locate(filesOf(name), name);
    return place ? bytesAt(place) : Buffer.alloc(0);
  },
  damage(name: string, offset?: number): void {
    const place = locate(filesOf(name), name);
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
    .filter((name) => !directory || locate(files, name)?.path.startsWith(join(directory, 'v')))
    .sort();
