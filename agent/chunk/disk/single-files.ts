/**
 * Chunks as one file each, as releases before 0.9.0 keep them. They are written only while the cluster is below format 9.
 *
 *     v1/temp/ID.N --write--fdatasync--rename--> v1/chunk/AB/ID --fsync(v1/chunk/AB)--> acknowledged
 *
 * A name under `chunk/` therefore always has whole content. A crash leaves at most a file in `temp/`, which a start
 * removes, or a name whose folder was not synced, which a start syncs.
 */

import { mkdir, readdir, readFile, rmdir, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { ChunkId } from '../../../proto/ids.ts';
import { isPresent } from '../../base/absent.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { directoryCallsMax } from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import type { Disk } from './disk.ts';
import { forgetFile, partOfFile } from './open-files.ts';
import { fileCode, fileSize, renameFile, syncNames, wholeFileReader, wholeFileWriter } from './whole-file.ts';

/** What an operator left among the chunks is passed over. */
const namePattern = /^[0-9a-f]{64}(\.[0-9]{1,2})?$/;
const prefixPattern = /^[0-9a-f]{2}$/;

export interface SingleFiles {
  pathOf(id: ChunkId): string;
  /** Resolves when bytes and name are on disk. Throws DISK_FULL; a failing disk retires the directory. */
  write(id: ChunkId, bytes: Uint8Array): Promise<void>;
  /** Unverified bytes, or undefined when there is no such file. Throws DAMAGED when the disk cannot read it. */
  read(id: ChunkId, buffers?: BufferPool): Promise<Uint8Array | undefined>;
  /** Fills `into` from byte `at` on, unverified. False if it cannot. */
  readPart(id: ChunkId, at: number, into: Uint8Array): Promise<boolean>;
  sizeOf(id: ChunkId): Promise<number | undefined>;
  remove(id: ChunkId): Promise<void>;
  /** Which of the 256 there are, in order. */
  readonly folders: readonly string[];
  /** Names in one of the folders, sorted. Throws when they cannot be read; a failing disk retires the directory. */
  list(prefix: string): Promise<string[]>;
  /** False if it is not empty. */
  removeFolder(prefix: string): Promise<boolean>;
}

/** Fsyncs of one folder that come while one is running share the next. */
const sharedSync = (syncFolder: (folder: string) => Promise<void>): typeof syncFolder => {
  const next = new Map<string, Promise<void>>();
  const running = new Map<string, Promise<void>>();
  return (folder: string): Promise<void> => {
    const queued = next.get(folder);
    if (queued) return queued;
    const started = (running.get(folder) ?? Promise.resolve())
      .catch(() => {})
      .then(() => {
        next.delete(folder);
        const sync = syncFolder(folder).finally(() => {
          if (running.get(folder) === sync) running.delete(folder);
        });
        running.set(folder, sync);
        return sync;
      });
    next.set(folder, started);
    return started;
  };
};

const unless =
  (code: string) =>
  (cause: unknown): void => {
    if (fileCode(cause) !== code) throw cause;
  };

export const openSingleFiles = async (disk: Disk, shelf: string): Promise<SingleFiles> => {
  const { queue } = disk;
  const base = join(disk.path, 'v1');
  const temp = join(base, shelf === 'chunk' ? 'temp' : `temp-${shelf}`);
  const shelfFolder = join(base, shelf);
  const folderOf = (prefix: string): string => join(shelfFolder, prefix);
  const pathOf = (id: ChunkId): string => join(folderOf(id.slice(0, 2)), id);
  const sync = sharedSync((folder) => queue.run(() => syncNames(folder)));
  /** Of the folders whose own names are on disk. */
  const prefixes = new Set<string>();
  if (isPresent(temp)) for (const name of await readdir(temp)) await unlink(join(temp, name));
  if (isPresent(shelfFolder)) {
    const found = (await readdir(shelfFolder)).filter((name) => prefixPattern.test(name));
    await mapLimit([...found.map(folderOf), shelfFolder, base, disk.path], directoryCallsMax, sync);
    for (const prefix of found) prefixes.add(prefix);
  }

  const makeFolder = async (prefix: string): Promise<void> => {
    // Not those that were seen: if they are gone, so is the disk. Who finds it made by another write syncs all the same.
    const isFirst = prefixes.size === 0;
    for (const path of [...(isFirst ? [temp, shelfFolder] : []), folderOf(prefix)])
      await queue.run(() => mkdir(path, { mode: 0o700 })).catch(unless('EEXIST'));
    await Promise.all([shelfFolder, ...(isFirst ? [base, disk.path] : [])].map(sync));
    prefixes.add(prefix);
  };
  const [writeWhole, readWhole] = [wholeFileWriter(), wholeFileReader()];
  let [tempCount, writes] = [0, 0];

  const write = async (id: ChunkId, bytes: Uint8Array): Promise<void> => {
    const [temporary, prefix] = [join(temp, `${id}.${tempCount++}`), id.slice(0, 2)];
    let isNamed = false;
    writes += 1;
    try {
      if (!prefixes.has(prefix)) await makeFolder(prefix);
      await queue.run(async () => {
        await writeWhole(temporary, bytes);
        await renameFile(temporary, pathOf(id));
        isNamed = true;
      });
      await sync(folderOf(prefix));
    } catch (cause) {
      // A name that was not synced must not be found "already there" by the next put.
      await queue.run(() => unlink(isNamed ? pathOf(id) : temporary)).catch(() => {});
      throw cause;
    } finally {
      writes -= 1;
    }
  };

  return {
    pathOf,
    write: (id, bytes) => disk.writing(`chunk ${id}`, () => write(id, bytes)),
    read: (id, buffers) =>
      disk.reading(`chunk ${id}`, () =>
        queue.run(() => (buffers ? readWhole(pathOf(id), buffers) : readFile(pathOf(id)))),
      ),
    readPart: (id, at, into) => queue.runPart(() => partOfFile(pathOf(id), at, into)).catch(() => false),
    sizeOf: async (id) =>
      prefixes.has(id.slice(0, 2)) ? queue.run(() => fileSize(pathOf(id))).catch(() => undefined) : undefined,
    async remove(id) {
      await queue.run(() => unlink(pathOf(id))).catch(unless('ENOENT'));
      forgetFile(pathOf(id));
    },
    get folders() {
      return [...prefixes].sort();
    },
    async list(prefix) {
      const names = await queue
        .run(() => readdir(folderOf(prefix)))
        .catch((cause: unknown) => {
          // The move removes folders that it has emptied.
          if (!prefixes.has(prefix)) return [];
          throw disk.failure(`list ${JSON.stringify(folderOf(prefix))}`, 'listing', cause);
        });
      return names.filter((name) => namePattern.test(name)).sort();
    },
    async removeFolder(prefix) {
      // A write from before the format rose would miss its folder, and take the disk for gone.
      if (writes > 0) return false;
      prefixes.delete(prefix);
      try {
        await queue.run(() => rmdir(folderOf(prefix)));
        return true;
      } catch {
        prefixes.add(prefix);
        return false;
      }
    },
  };
};
