/** Files that are written whole and durable, and read whole. Large ones bypass the page cache until they are read twice. */

import {
  close as closeFile,
  closeSync,
  constants,
  fdatasync,
  fsync,
  ftruncate,
  open,
  read as readFrom,
  rename,
  type StatOptions,
  stat,
  unlink,
  write as writeFile,
} from 'node:fs';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { boundedMap } from '../../base/bounded-map.ts';
import { directBytesMin, recentReadsMax } from '../limits.ts';
import { type BufferPool, wholeBlocks } from '../pacing/buffer-pool.ts';

// The callback calls cost a third of what FileHandle costs (no promise, object and event per step).
const openAsync = promisify(open);
const writeAsync = promisify(writeFile);
const statAsync = promisify(stat);
const fsyncAsync = promisify(fsync);
const readAsync = promisify(readFrom);
const ftruncateAsync = promisify(ftruncate);
const fdatasyncAsync = promisify(fdatasync);
const closeAsync = promisify(closeFile);
export const renameFile = promisify(rename);
const unlinkAsync = promisify(unlink);

export const fileCode = (thrown: unknown): string | undefined =>
  thrown instanceof Error && 'code' in thrown && typeof thrown.code === 'string' ? thrown.code : undefined;

const { O_CREAT, O_DIRECT, O_DSYNC, O_EXCL, O_RDONLY, O_WRONLY } = constants;

export const withFile = async <T>(
  path: string,
  flags: number,
  work: (file: number) => Promise<T>,
): Promise<T> => {
  const file = await openAsync(path, flags, 0o600);
  const result = await work(file).catch(async (thrown: unknown) => {
    await closeAsync(file);
    throw thrown;
  });
  // Nothing is left to write, so this does not wait for the disk, and it saves a trip to the thread pool.
  closeSync(file);
  return result;
};

/** A new or gone name is on disk only once its folder is. */
export const syncNames = (folder: string): Promise<void> => withFile(folder, O_RDONLY, fsyncAsync);

/** Undefined: there is no such file. */
export const fileSize = (path: string): Promise<number | undefined> =>
  // Making an error costs more than the call.
  statAsync(path, { throwIfNoEntry: false } as StatOptions).then((found) => found && Number(found.size));

/** `blocks`: from memory to disk without a copy in the page cache, all of them; what is beyond the bytes is cut off again. */
const write = (path: string, bytes: Uint8Array, blocks?: Uint8Array): Promise<void> => {
  const whole = blocks ?? bytes;
  const isCut = whole.length > bytes.length;
  // O_DSYNC is write and fdatasync in one trip to the thread pool.
  return withFile(
    path,
    O_CREAT | O_EXCL | O_WRONLY | (blocks ? O_DIRECT : 0) | (isCut ? 0 : O_DSYNC),
    async (file) => {
      for (let at = 0; at < whole.length;)
        at += (await writeAsync(file, whole, at, whole.length - at, at)).bytesWritten;
      if (isCut) await ftruncateAsync(file, bytes.length);
      if (isCut || whole.length === 0) await fdatasyncAsync(file);
    },
  );
};

/** Returns the part of `bytes` that the file filled. `blocks`: as for a write. */
const read = (path: string, bytes: Uint8Array, blocks?: Uint8Array): Promise<Uint8Array> =>
  withFile(path, O_RDONLY | (blocks ? O_DIRECT : 0), async (file) => {
    const whole = blocks ?? bytes;
    let length = 0;
    for (let more = 1; more > 0 && length < bytes.length; length += more)
      more = (await readAsync(file, whole, length, whole.length - length, length)).bytesRead;
    return bytes.subarray(0, length);
  });

/** Most large chunks are read once. Filling the page cache with them costs more CPU than all the rest of a download. */
export const recentReads = (): ((name: string) => boolean) => {
  const recent = boundedMap<number, true>(recentReadsMax);
  return (name) => {
    const key = crc32(name);
    const wasRead = recent.has(key);
    recent.set(key, true);
    return wasRead;
  };
};

/** Reads a file into one of the buffers, or as much of it as fits. Undefined: there is no such file. */
export const wholeFileReader = (): ((
  path: string,
  buffers: BufferPool,
) => Promise<Uint8Array | undefined>) => {
  const wasReadRecently = recentReads();
  return async (path, buffers) => {
    const size = await fileSize(path);
    if (size === undefined) return undefined;
    const bytes = buffers.take(size).subarray(0, size);
    const blocks = size >= directBytesMin && !wasReadRecently(path) ? wholeBlocks(bytes) : undefined;
    try {
      return await read(path, bytes, blocks).catch((thrown: unknown) =>
        // The file system cannot do it.
        blocks && fileCode(thrown) === 'EINVAL' ? read(path, bytes) : Promise.reject(thrown),
      );
    } catch (thrown) {
      buffers.give(bytes);
      throw thrown;
    }
  };
};

/** Makes the file, or fails where it is there. Durable when it resolves; its name is not. */
export const wholeFileWriter = (): ((path: string, bytes: Uint8Array) => Promise<void>) => {
  // Until the file system says that it can't.
  let isDirect = true;
  return async (path, bytes) => {
    const blocks = isDirect && bytes.length >= directBytesMin ? wholeBlocks(bytes) : undefined;
    try {
      await write(path, bytes, blocks);
    } catch (thrown) {
      if (!blocks || fileCode(thrown) !== 'EINVAL') throw thrown;
      isDirect = false;
      await unlinkAsync(path).catch(() => {});
      await write(path, bytes);
    }
  };
};
