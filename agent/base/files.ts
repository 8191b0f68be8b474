/** The small files of a data directory, and the free space around them. The simulator brings its own. */
import { createReadStream, readFileSync, type StatsFs, statfsSync, statSync } from 'node:fs';
import { chmod, constants, open, readdir, realpath, stat } from 'node:fs/promises';
import { KiB } from '../../proto/units.ts';
import { isPresent, unlessAbsent } from './absent.ts';
import { readFileIfExists, removeDrafts, writeFileAtomic } from './atomic-file.ts';
import { makeFolder, removePath } from './durable-path.ts';
import { type Pool, poolOf } from './mounts.ts';

export interface Files {
  readonly read: typeof readFileIfExists;
  /** Blocks. Throws the system's errors, and an error without a code for a file that is too large. */
  readSync(path: string, bytesMax: number): Uint8Array;
  /** For a large file. Undefined unless it is a regular one. */
  sizeOf(path: string): Promise<number | undefined>;
  stream(path: string): AsyncIterable<Uint8Array>;
  readonly write: typeof writeFileAtomic;
  /** Replaces the file that a path leads to, also through a symbolic link, and keeps its mode. */
  rewrite(path: string, content: string): Promise<void>;
  /** In place, so that it keeps its owner. False, and nothing is written, unless it is a file with one of the two texts. */
  replaceText(path: string, before: string, after: string): Promise<boolean>;
  /** Closes a file to all users but its owner. */
  makePrivate(path: string): Promise<void>;
  /** Throws the system's error if it cannot tell. */
  exists(path: string): boolean;
  list(folder: string): Promise<string[]>;
  /** Without symbolic links. */
  realPath(path: string): Promise<string>;
  readonly makeFolder: typeof makeFolder;
  readonly remove: typeof removePath;
  readonly removeDrafts: typeof removeDrafts;
  /** Of the path's file system. Blocks, and throws the system's errors. */
  freeBytes(path: string): number;
  /** Likewise. Infinite where the file system has no such limit. */
  freeInodes(path: string): number;
  poolOf(path: string): Pool;
}

/** A new server, or a start of the agent, creates some dozens of files. */
export const inodesMin = 100;

export const lacksInodes = ({ files, ffree }: StatsFs): boolean => files > 0 && ffree < inodesMin;

/** What new files can take of a file system. */
export const usableBytes = (disk: StatsFs): number => (lacksInodes(disk) ? 0 : disk.bavail * disk.bsize);

const replaceText = async (path: string, before: string, after: string): Promise<boolean> => {
  await using file = await open(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const found = await file.stat();
  if (!found.isFile() || ![before.length, after.length].includes(found.size)) return false;
  if (![before, after].includes(await file.readFile('utf8'))) return false;
  await file.write(after, 0);
  await file.truncate(after.length);
  await file.sync();
  return true;
};

export const systemFiles: Files = {
  read: readFileIfExists,
  readSync(path, bytesMax) {
    if (statSync(path).size > bytesMax) throw new Error(`it is larger than ${bytesMax / KiB} KiB`);
    return readFileSync(path);
  },
  async sizeOf(path) {
    const found = await stat(path).catch(unlessAbsent);
    return found?.isFile() ? found.size : undefined;
  },
  async *stream(path) {
    yield* createReadStream(path);
  },
  write: writeFileAtomic,
  async rewrite(path, content) {
    const file = await realpath(path);
    await writeFileAtomic(file, content, { mode: (await stat(file)).mode & 0o777 });
  },
  replaceText,
  async makePrivate(path) {
    if ((await stat(path)).mode & 0o077) await chmod(path, 0o600);
  },
  exists: isPresent,
  list: (folder) => readdir(folder),
  realPath: (path) => realpath(path),
  makeFolder,
  remove: removePath,
  removeDrafts,
  freeBytes(path) {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize;
  },
  freeInodes(path) {
    const { files, ffree } = statfsSync(path);
    return files > 0 ? ffree : Number.POSITIVE_INFINITY;
  },
  poolOf: (path) => poolOf(path),
};
