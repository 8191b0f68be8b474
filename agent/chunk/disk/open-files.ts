/**
 * Reads parts of files, and keeps each file open for a second. Opening and closing would be two of the three trips to
 * the thread pool of each small read. For that second a part may come from a file that was removed or replaced.
 */
import { close, open, read } from 'node:fs';
import { promisify } from 'node:util';

const openAsync = promisify(open);
const keepOpenMs = 1_000;
const openFilesMax = 4_096;

interface OpenFile {
  readonly opening: Promise<number>;
  fd?: number;
  /** Reads, and one more while the file is listed. */
  users: number;
}

const files = new Map<string, OpenFile>();

const leave = (file: OpenFile): void => {
  if (--file.users === 0 && file.fd !== undefined) close(file.fd, () => {});
};

/** The next read opens the path anew. */
export const forgetFile = (path: string): void => {
  const file = files.get(path);
  files.delete(path);
  if (file) leave(file);
};

const forgetAll = (): void => {
  for (const path of files.keys()) forgetFile(path);
};

const enter = (path: string): OpenFile => {
  const file = files.get(path) ?? { opening: openAsync(path, 'r'), users: 0 };
  if (file.users === 0 && files.size < openFilesMax) {
    if (files.size === 0) setTimeout(forgetAll, keepOpenMs).unref();
    files.set(path, file);
    file.users += 1;
  }
  file.users += 1;
  return file;
};

/** A regular file gives less than was asked for only at its end. */
const readAll = (fd: number, at: number, into: Uint8Array): Promise<boolean> =>
  new Promise((resolve, reject) =>
    read(fd, into, 0, into.length, at, (error, length) =>
      error ? reject(error) : resolve(length === into.length),
    ),
  );

/** Fills `into` from byte `at` on. False if the file ends before. */
export const partOfFile = async (path: string, at: number, into: Uint8Array): Promise<boolean> => {
  const file = enter(path);
  try {
    file.fd ??= await file.opening;
    return await readAll(file.fd, at, into);
  } catch (error) {
    forgetFile(path);
    throw error;
  } finally {
    leave(file);
  }
};
