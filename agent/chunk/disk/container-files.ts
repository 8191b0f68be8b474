/** The system calls on the container files of one shelf in one directory: `v2/SHELF/NAME`. */
import { constants, existsSync, fdatasync, read, writev } from 'node:fs';
import { mkdir, readdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { trim } from 'fs-native-extensions';
import { ShoalError } from '../../../proto/error.ts';
import { isPresent } from '../../base/absent.ts';
import { copyBytes } from '../../base/bytes.ts';
import { pageAligned } from '../../base/native/aligned.ts';
import { blockBytes, directBytesMin, roundToBlocks } from '../limits.ts';
import { type BufferPool, wholeBlocks } from '../pacing/buffer-pool.ts';
import type { Disk } from './disk.ts';
import type { FileSystem } from './file-systems.ts';
import { forgetFile, partOfFile } from './open-files.ts';
import { fileCode, fileSize, recentReads, syncNames, withFile } from './whole-file.ts';

const { O_CREAT, O_DIRECT, O_DSYNC, O_EXCL, O_RDONLY, O_WRONLY } = constants;
const [readAt, writeAt, syncData] = [promisify(read), promisify(writev), promisify(fdatasync)];
const namePattern = /^[0-9a-f]{12}$/;
const zeros = new Uint8Array(blockBytes);

export interface ContainerFiles {
  list(options?: { readonly syncs?: boolean }): Promise<string[]>;
  pathOf(container: string): string;
  /** Writes each piece from the next block boundary, durably. Offset 0 creates the file. Throws DISK_FULL, and NOT_FOUND if it was deleted. */
  append(container: string, at: number, pieces: readonly Uint8Array[]): Promise<void>;
  /** Not verified. Undefined if the file is gone or ends before. Throws DAMAGED if the disk cannot read it. */
  read(container: string, at: number, length: number, buffers?: BufferPool): Promise<Uint8Array | undefined>;
  /** False if `into` could not be filled. */
  readPart(container: string, at: number, into: Uint8Array): Promise<boolean>;
  sizeOf(container: string): Promise<number | undefined>;
  sync(container: string): Promise<void>;
  /** Gives whole blocks back to the file system. They then read as zeros. */
  punch(container: string, at: number, length: number): Promise<void>;
  /** False if the file system cannot punch holes, or may keep their blocks. */
  readonly holesFreeSpace: boolean;
  remove(container: string): Promise<void>;
}

const padded = (pieces: readonly Uint8Array[]): Uint8Array[] =>
  pieces.flatMap((piece) => [piece, zeros.subarray(0, roundToBlocks(piece.length) - piece.length)]);

/** The same bytes in page-aligned memory. Pooled buffers stay where they are, but for a last partial block. */
const aligned = (pieces: readonly Uint8Array[], memory: Uint8Array): Uint8Array[] => {
  const inPlace = pieces.map((piece) =>
    wholeBlocks(piece) ? piece.length - (piece.length % blockBytes) : 0,
  );
  const copied = pieces.map((piece, place) => piece.subarray(inPlace[place]));
  let scratch = memory;
  return copied.flatMap((rest, place) => {
    const blocks = scratch.subarray(0, roundToBlocks(rest.length));
    scratch = scratch.subarray(blocks.length);
    copyBytes(rest, blocks, 0);
    return [pieces[place]?.subarray(0, inPlace[place]) ?? rest, blocks.fill(0, rest.length)];
  });
};

const writeAll = async (file: number, buffers: readonly Uint8Array[], from: number): Promise<void> => {
  let left = buffers.filter(({ length }) => length > 0);
  for (let at = from; left.length > 0;) {
    let { bytesWritten } = await writeAt(file, left, at);
    at += bytesWritten;
    left = left.flatMap((buffer) => {
      const done = Math.min(bytesWritten, buffer.length);
      bytesWritten -= done;
      return done < buffer.length ? [buffer.subarray(done)] : [];
    });
  }
};

/** A batch whose header and partial blocks need more than this goes through the page cache. */
const scratchBytes = 256 * 1024;

export const openContainerFiles = (disk: Disk, folder: string, fileSystem: FileSystem): ContainerFiles => {
  const { queue } = disk;
  const pathOf = (container: string): string => join(folder, container);
  const wasReadRecently = recentReads();
  const scratches: Uint8Array[] = [];
  let [canDirect, canPunch, isMade] = [true, true, false];

  const syncFolders = async (): Promise<void> => {
    for (const path of [folder, dirname(folder), disk.path]) await syncNames(path);
    isMade = true;
  };
  const makeFolder = async (): Promise<void> => {
    // Not the directory itself: if that is gone, so is the disk.
    for (const path of [dirname(folder), folder])
      await mkdir(path, { mode: 0o700 }).catch((cause: unknown) => {
        if (fileCode(cause) !== 'EEXIST') throw cause;
      });
    await syncFolders();
  };

  /** `direct` is tried until the file system says that it cannot do O_DIRECT. */
  const directly = async <T>(
    direct: (() => Promise<T>) | undefined,
    cached: () => Promise<T>,
  ): Promise<T> => {
    if (!direct || !canDirect) return cached();
    try {
      return await direct();
    } catch (thrown) {
      if (fileCode(thrown) !== 'EINVAL') throw thrown;
      canDirect = false;
      return cached();
    }
  };

  const append = async (path: string, at: number, pieces: readonly Uint8Array[]): Promise<void> => {
    if (at === 0) {
      if (!isMade) await makeFolder();
      await withFile(path, O_CREAT | O_EXCL | O_WRONLY, async () => {});
      await syncNames(folder);
    }
    // O_DSYNC is write and fdatasync in one trip to the thread pool.
    const write = (flags: number, buffers: readonly Uint8Array[]): Promise<void> =>
      withFile(path, O_WRONLY | O_DSYNC | flags, (file) => writeAll(file, buffers, at));
    const direct = async (): Promise<void> => {
      const scratch = scratches.pop() ?? pageAligned(scratchBytes);
      await write(O_DIRECT, aligned(pieces, scratch)).finally(() => scratches.push(scratch));
    };
    const toCopy = pieces.reduce(
      (sum, piece) => sum + (wholeBlocks(piece) ? blockBytes : roundToBlocks(piece.length)),
      0,
    );
    const isWorthIt = toCopy <= scratchBytes && pieces.some(({ length }) => length >= directBytesMin);
    await directly(isWorthIt ? direct : undefined, () => write(0, padded(pieces)));
  };

  const fill = (path: string, at: number, bytes: Uint8Array): Promise<boolean> => {
    const isLong = bytes.length >= directBytesMin && at % blockBytes === 0;
    const blocks = isLong && !wasReadRecently(`${path}/${at}`) ? wholeBlocks(bytes) : undefined;
    const direct = (whole: Uint8Array): Promise<boolean> =>
      withFile(
        path,
        O_RDONLY | O_DIRECT,
        async (file) => (await readAt(file, whole, 0, whole.length, at)).bytesRead >= bytes.length,
      );
    return directly(blocks && (() => direct(blocks)), () => partOfFile(path, at, bytes));
  };

  /** A container that is gone was deleted. If their folder is gone too, so is the disk, and its chunks may come back. */
  const reading = <T>(container: string, work: () => Promise<T | undefined>): Promise<T | undefined> =>
    disk.reading(`container ${container}`, async () => {
      const found = await work().catch((cause: unknown) =>
        fileCode(cause) === 'ENOENT' ? undefined : Promise.reject(cause),
      );
      if (found === undefined && !existsSync(folder)) disk.retire('its containers are gone');
      return found;
    });

  return {
    pathOf,
    list: ({ syncs = true } = {}) =>
      queue.run(async () => {
        if (!isPresent(folder)) return [];
        // A process that was killed may have created one without syncing its name.
        if (syncs) await syncFolders();
        return (await readdir(folder)).filter((name) => namePattern.test(name));
      }),
    append: (container, at, pieces) =>
      disk.writing('chunks', () =>
        queue
          .run(() => append(pathOf(container), at, pieces))
          .catch((cause: unknown) => {
            if (at === 0 || fileCode(cause) !== 'ENOENT' || !existsSync(folder)) throw cause;
            throw new ShoalError('NOT_FOUND', `Cannot append to ${pathOf(container)}: it was deleted`);
          }),
      ),
    read: (container, at, length, buffers) =>
      reading(container, () =>
        queue.run(async () => {
          const bytes = buffers?.take(length).subarray(0, length) ?? Buffer.allocUnsafeSlow(length);
          if (await fill(pathOf(container), at, bytes)) return bytes;
          buffers?.give(bytes);
          return undefined;
        }),
      ),
    readPart: (container, at, into) =>
      queue.runPart(() => partOfFile(pathOf(container), at, into)).catch(() => false),
    sizeOf: (container) => reading(container, () => queue.run(() => fileSize(pathOf(container)))),
    sync: (container) =>
      disk.writing('chunks', () => queue.run(() => withFile(pathOf(container), O_RDONLY, syncData))),
    async punch(container, at, length) {
      if (!canPunch) return;
      await queue
        .run(() => withFile(pathOf(container), O_WRONLY, (file) => trim(file, at, length)))
        .catch((thrown: unknown) => {
          const code = fileCode(thrown);
          if (code === 'ENOTSUP' || code === 'ENOSYS') canPunch = false;
          else if (code !== 'ENOENT')
            throw disk.failure(`free space in ${pathOf(container)}`, 'deleting', thrown);
        });
    },
    get holesFreeSpace() {
      return canPunch && fileSystem.holesFreeSpace;
    },
    async remove(container) {
      await queue
        .run(() => unlink(pathOf(container)))
        .catch((cause: unknown) => {
          if (fileCode(cause) !== 'ENOENT')
            throw disk.failure(`delete ${pathOf(container)}`, 'deleting', cause);
        });
      forgetFile(pathOf(container));
    },
  };
};
