/**
 * One data directory: files named by chunk id, and the order of system calls that makes them durable.
 *
 *     temp/ID.N --write--fdatasync--rename--> chunk/AB/ID --fsync(chunk/AB)--> acknowledged
 *                                                 |
 *                                              damaged --rename--> quarantine/ID.TIME
 *
 * A name under `chunk/` therefore always has whole content; a crash leaves at most a file in `temp/`, which
 * `open` removes, or a name whose folder was not synced, which `open` syncs before anyone can rely on it.
 * The 256 folders keep a directory of 10 million chunks at 40,000 names a folder. Each is made before its first file, so
 * that a start syncs, and a walk reads, only those that are used. `v1` is the version of this shape.
 */

import { existsSync } from 'node:fs';
import { mkdir, rename as move, readdir, readFile, stat, statfs, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { fileWritesInFlightMax, freeSpaceAgeMs, openInFlightMax, quarantineFilesMax } from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import { gate } from '../pacing/gate.ts';
import { deviceOf, isMountPoint } from './mount.ts';
import { forgetFile, partOfFile } from './open-files.ts';
import { fileCalls, partReads } from './pool-share.ts';
import { fileCode, fileSize, renameFile, syncNames, wholeFileReader, wholeFileWriter } from './whole-file.ts';

/** What an operator left among the chunks is passed over. */
const namePattern = /^[0-9a-f]{64}(\.[0-9]{1,2})?$/;
const prefixPattern = /^[0-9a-f]{2}$/;

export interface DataDirectory {
  readonly path: string;
  /** Why it takes no more writes (a disk that failed), or undefined. */
  readonly retired: string | undefined;
  /** Is a disk of its own mounted here? */
  readonly kind: DirectoryKind;
  /** Resolves when bytes and name are on disk. Throws DISK_FULL; a failing disk retires the directory. */
  write(id: ChunkId, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Unverified bytes, or undefined when there is no such file. Throws DAMAGED when the disk cannot read it. */
  read(id: ChunkId, buffers?: BufferPool): Promise<Uint8Array | undefined>;
  /** Fills `into` from byte `at` on, unverified. False when the file is not so long, undefined when there is none. */
  readPart(id: ChunkId, at: number, into: Uint8Array): Promise<boolean | undefined>;
  sizeOf(id: ChunkId): Promise<number | undefined>;
  remove(id: ChunkId): Promise<void>;
  quarantine(id: ChunkId): Promise<void>;
  /** Which of the 256 there are, in order: whoever walks need not look into others. */
  readonly folders: readonly string[];
  /** Names in one of the folders, sorted. Throws when they cannot be read; a failing disk retires the directory. */
  list(prefix: string): Promise<string[]>;
  /** What chunks may still take: free space without the reserve. */
  freeBytes(): Promise<number>;
}

const syncFolder = (folder: string): Promise<void> => fileCalls.run(() => syncNames(folder));

/** Fsyncs of one folder that come while one is running share the next. */
const sharedSync = () => {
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

export interface DataDirectorySettings {
  readonly reserveBytes: number;
  readonly promisedBytes?: ((device: number) => number) | undefined;
  /** Monotonic, ms. */
  readonly now: () => number;
  /** The folder of its files. Default `chunk`; another is made before its first file. */
  readonly shelf?: string;
  /** What it was when it was last used. If it is that no more its disk is not mounted: nothing may be written there. */
  readonly known?: DirectoryKind;
}
export type DirectoryKind = 'mount' | 'folder';

/** Stands for one that could not be opened: holds nothing, takes nothing. */
export const closedDirectory = (path: string, why: string): DataDirectory => ({
  path,
  retired: why,
  kind: 'folder',
  write: async () => {
    throw new ShoalError('INTERNAL', `Cannot store in ${JSON.stringify(path)}: ${why}`);
  },
  read: async () => undefined,
  readPart: async () => undefined,
  sizeOf: async () => undefined,
  remove: async () => {},
  quarantine: async () => {},
  folders: [],
  list: async () => [],
  freeBytes: async () => 0,
});

/** What a disk says that is no more to be relied on; ENOENT: folders that were made are gone. */
const retiringCodes: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENXIO', 'ENOENT']);

/** Makes what is missing, removes what a crash left in `temp/`, syncs all folders. */
export const openDataDirectory = async (
  root: string,
  settings: DataDirectorySettings,
): Promise<DataDirectory> => {
  const kind = (await isMountPoint(root)) ? 'mount' : 'folder';
  const isGone = settings.known === 'mount' ? kind !== 'mount' : settings.known && !existsSync(root);
  if (isGone) throw new ShoalError('INTERNAL', 'its disk is not mounted');
  const base = join(root, 'v1');
  const { shelf = 'chunk' } = settings;
  const temp = join(base, shelf === 'chunk' ? 'temp' : `temp-${shelf}`);
  const quarantine = join(base, 'quarantine');
  const shelfFolder = join(base, shelf);
  const folderOf = (prefix: string): string => join(shelfFolder, prefix);
  const pathOf = (id: ChunkId): string => join(folderOf(id.slice(0, 2)), id);
  /** Of the folders whose own names are on disk. */
  const prefixes = new Set<string>();
  const make = async (): Promise<void> => {
    for (const path of [temp, quarantine, shelfFolder]) await mkdir(path, { recursive: true, mode: 0o700 });
    for (const name of await readdir(temp)) await unlink(join(temp, name));
    const found = (await readdir(shelfFolder)).filter((name) => prefixPattern.test(name));
    await mapLimit([...found.map(folderOf), shelfFolder, base, root], openInFlightMax, syncFolder);
    for (const prefix of found) prefixes.add(prefix);
  };
  let making: Promise<void> | undefined;
  let isMade = false;
  const ensureMade = async (): Promise<void> => {
    making ??= make();
    await making.finally(() => {
      making = undefined;
    });
    isMade = true;
  };
  if (shelf === 'chunk' || existsSync(shelfFolder)) await ensureMade();

  const device = await deviceOf(root);
  const sync = sharedSync();
  const makeFolder = async (prefix: string): Promise<void> => {
    if (!isMade) await ensureMade();
    // Not those above it: if they are gone, so is the disk. Who finds it made by another write syncs all the same.
    await mkdir(folderOf(prefix), { mode: 0o700 }).catch((cause: unknown) => {
      if (fileCode(cause) !== 'EEXIST') throw cause;
    });
    await sync(shelfFolder);
    prefixes.add(prefix);
  };
  const writers = gate(fileWritesInFlightMax);
  const writeWhole = wholeFileWriter();
  const readWhole = wholeFileReader();
  let tempCount = 0;
  let retired: string | undefined;
  let space = { atMs: -Infinity, freeBytes: 0 };
  const reservedBytes = (): number => settings.reserveBytes + (settings.promisedBytes?.(device) ?? 0);
  const freeBytes = async (): Promise<number> => {
    if (settings.now() - space.atMs > freeSpaceAgeMs) {
      const seen = await statfs(root);
      if ((await deviceOf(root)) !== device) retired ??= 'another disk is in its place';
      space = { atMs: settings.now(), freeBytes: seen.bavail * seen.bsize - reservedBytes() };
    }
    return retired ? 0 : Math.max(0, space.freeBytes);
  };
  const full = (id: ChunkId, bytes: Uint8Array, cause?: unknown): ShoalError =>
    new ShoalError(
      'DISK_FULL',
      `Cannot store chunk ${id}: ${JSON.stringify(root)} has no space for ${bytes.length} bytes above its reserve of ${reservedBytes()}`,
      { ...(cause === undefined ? {} : { cause }) },
    );

  const reading = async <T>(id: ChunkId, read: () => Promise<T | undefined>): Promise<T | undefined> => {
    try {
      return await read();
    } catch (cause) {
      if (fileCode(cause) === 'ENOENT') return undefined;
      const code = fileCode(cause) === 'EIO' ? 'DAMAGED' : 'INTERNAL';
      throw new ShoalError(code, `Cannot read chunk ${id} in ${JSON.stringify(root)}`, { cause });
    }
  };

  return {
    path: root,
    get retired() {
      return retired;
    },
    kind,
    async write(id, bytes, signal) {
      const temporary = join(temp, `${id}.${tempCount++}`);
      const prefix = id.slice(0, 2);
      let isNamed = false;
      try {
        if (bytes.length > (await freeBytes())) throw full(id, bytes);
        space.freeBytes -= bytes.length;
        if (!prefixes.has(prefix)) await makeFolder(prefix);
        const writeAndName = async (): Promise<void> => {
          await writeWhole(temporary, bytes);
          await renameFile(temporary, pathOf(id));
          isNamed = true;
        };
        await writers.run(() => fileCalls.run(writeAndName, signal), signal);
        await sync(folderOf(prefix));
      } catch (cause) {
        // A name that was not synced must not be found "already there" by the next put.
        await unlink(isNamed ? pathOf(id) : temporary).catch(() => {});
        const code = fileCode(cause);
        if (code === undefined || cause instanceof ShoalError) throw cause;
        if (code === 'ENOSPC' || code === 'EDQUOT') throw full(id, bytes, cause);
        if (retiringCodes.has(code)) retired ??= `${code} while writing`;
        throw new ShoalError('INTERNAL', `Cannot store chunk ${id} in ${JSON.stringify(root)}: ${code}`, {
          cause,
        });
      }
    },
    read: (id, buffers) =>
      reading(id, () =>
        fileCalls.run(() => (buffers ? readWhole(pathOf(id), buffers) : readFile(pathOf(id)))),
      ),
    readPart: (id, at, into) => reading(id, () => partReads.run(() => partOfFile(pathOf(id), at, into))),
    sizeOf: (id) => fileCalls.run(() => fileSize(pathOf(id))).catch(() => undefined),
    async remove(id) {
      await fileCalls
        .run(() => unlink(pathOf(id)))
        .catch((cause) => {
          if (fileCode(cause) !== 'ENOENT') throw cause;
        });
      forgetFile(pathOf(id));
    },
    async quarantine(id) {
      // A disk that fails may refuse even this; the copy is then still read, found damaged and passed over.
      await move(pathOf(id), join(quarantine, `${id}.${tempCount++}`)).catch(() => {});
      forgetFile(pathOf(id));
      const names = (await readdir(quarantine).catch(() => [])).map((name) => join(quarantine, name));
      if (names.length <= quarantineFilesMax) return;
      const aged = await Promise.all(
        names.map(async (name) => ({ name, atMs: (await stat(name).catch(() => undefined))?.ctimeMs ?? 0 })),
      );
      aged.sort((a, b) => a.atMs - b.atMs);
      for (const { name } of aged.slice(0, names.length - quarantineFilesMax))
        await unlink(name).catch(() => {});
    },
    get folders() {
      return [...prefixes].sort();
    },
    async list(prefix) {
      if (!prefixes.has(prefix)) return [];
      const names = await fileCalls
        .run(() => readdir(folderOf(prefix)))
        .catch((cause: unknown) => {
          const code = fileCode(cause) ?? '';
          if (retiringCodes.has(code)) retired ??= `${code} while listing`;
          throw new ShoalError('INTERNAL', `Cannot list ${JSON.stringify(folderOf(prefix))}: ${code}`, {
            cause,
          });
        });
      return names.filter((name) => namePattern.test(name)).sort();
    },
    freeBytes,
  };
};
