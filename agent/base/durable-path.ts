/**
 * Makes, renames and removes paths so that the change survives a power cut. A name is on disk only once its folder has
 * been synced. Files are written with `atomic-file.ts`. All functions throw the system's errors.
 *
 * The `Sync` forms block. They are for an agent's start and for the CLI.
 */
import { closeSync, constants, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';

/** A pipe in a file's place must not block the call. */
const forSync = constants.O_RDONLY | constants.O_NONBLOCK;

/** A folder that may be written but not read cannot be synced, and neither can one on some network file systems. */
const unlessUnsyncable = (thrown: unknown): void => {
  if (!['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP'].includes(String((thrown as NodeJS.ErrnoException).code)))
    throw thrown;
};

/** For a folder, or a file that another program has written. */
export const syncPath = async (path: string): Promise<void> => {
  try {
    const handle = await open(path, forSync);
    await handle.sync().finally(() => handle.close());
  } catch (thrown) {
    unlessUnsyncable(thrown);
  }
};

export const syncPathsSync = (...paths: readonly string[]): void => {
  for (const path of paths) {
    let fd: number | undefined;
    try {
      fd = openSync(path, forSync);
      fsyncSync(fd);
    } catch (thrown) {
      unlessUnsyncable(thrown);
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }
};

/** The parent counts even if nothing was made: whoever made the folder may not have synced it yet. */
const parentsOf = (path: string, firstMade = path): string[] => {
  const parent = dirname(resolve(path));
  return parent.length < resolve(firstMade).length || parent === dirname(parent)
    ? [parent]
    : [parent, ...parentsOf(parent, firstMade)];
};

interface FolderOptions {
  /** Default 0o700. A folder that exists keeps its mode. */
  readonly mode?: number;
  /** False: throws ENOENT if the parent is missing, as when a disk is not mounted, and EEXIST if the name is taken. */
  readonly recursive?: boolean;
}

export const makeFolder = async (
  path: string,
  { mode = 0o700, recursive = true }: FolderOptions = {},
): Promise<void> => {
  for (const parent of parentsOf(path, await mkdir(path, { recursive, mode }))) await syncPath(parent);
};

export const makeFolderSync = (path: string): void =>
  syncPathsSync(...parentsOf(path, mkdirSync(path, { recursive: true, mode: 0o700 })));

/** Syncs `from` first, so the new name never leads to missing bytes. The caller syncs the files inside a folder. */
export const movePath = async (from: string, to: string): Promise<void> => {
  await syncPath(from);
  await rename(from, to);
  for (const folder of new Set([dirname(to), dirname(from)])) await syncPath(folder);
};

/** For a file or a whole folder that would do harm if it came back. It need not exist. */
export const removePath = async (path: string): Promise<void> => {
  await rm(path, { recursive: true, force: true });
  await syncPath(dirname(path)).catch((thrown: NodeJS.ErrnoException) => {
    if (thrown.code !== 'ENOENT') throw thrown;
  });
};
