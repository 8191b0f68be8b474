/**
 * Log files on this host's disk. Appends and reads are synchronous: they meet the page cache, where they take
 * microseconds, and a write may be acknowledged only once the kernel has it.
 */
import {
  closeSync,
  fdatasync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readSync,
  statfsSync,
  writevSync,
} from 'node:fs';
import { unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ShoalError } from '../../../proto/error.ts';
import { isDiskFull } from '../../base/disk-full.ts';
import { makeFolderSync, syncPath } from '../../base/durable-path.ts';
import type { Clock } from '../../runtime/ports.ts';
import { logReserveBytes } from '../limits.ts';

export interface LogFile {
  length(): number;
  /** All or nothing. Throws DISK_FULL. */
  append(parts: readonly Uint8Array[]): void;
  /** False if the file lacks the range or cannot be read. */
  read(at: number, into: Uint8Array): boolean;
  sync(): Promise<void>;
  remove(): void;
}

export interface LogFiles {
  /** What earlier processes left, by name. */
  readonly found: ReadonlyMap<string, LogFile>;
  /** The name is durable when it resolves. Throws DISK_FULL. */
  create(name: string): Promise<LogFile>;
  hasRoom(): boolean;
}

const dataSync = promisify(fdatasync);
const spaceAgeMs = 250;

const noRoom = (path: string, cause?: unknown): ShoalError =>
  new ShoalError('DISK_FULL', `Cannot write ${path}: the disk is full`, { cause });

const openFile = (path: string, flags: string): LogFile => {
  const fd = openSync(path, flags, 0o600);
  let length = fstatSync(fd).size;
  let syncing: Promise<unknown> = Promise.resolve();
  return {
    length: () => length,
    append(parts) {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0);
      try {
        if (writevSync(fd, parts, length) < bytes) throw noRoom(path);
      } catch (error) {
        ftruncateSync(fd, length);
        throw isDiskFull(error) ? noRoom(path, error) : error;
      }
      length += bytes;
    },
    read(at, into) {
      try {
        return at + into.length <= length && readSync(fd, into, 0, into.length, at) === into.length;
      } catch {
        return false;
      }
    },
    sync() {
      const done = dataSync(fd);
      syncing = done.catch(() => {});
      return done;
    },
    remove() {
      // Closing first leaves the slow part, freeing the blocks, to the asynchronous unlink.
      syncing
        .then(() => closeSync(fd))
        .then(() => unlink(path))
        .catch(() => {});
    },
  };
};

export const openLogFiles = (
  clock: Clock,
  directory: string,
  reserveBytes = logReserveBytes,
  isOwn = (_name: string): boolean => true,
): LogFiles => {
  makeFolderSync(directory);
  let space = { atMs: Number.NEGATIVE_INFINITY, hasRoom: true };
  return {
    found: new Map(
      readdirSync(directory)
        .filter(isOwn)
        .map((name) => [name, openFile(join(directory, name), 'r')]),
    ),
    async create(name) {
      const path = join(directory, name);
      try {
        const file = openFile(path, 'wx+');
        await syncPath(directory);
        return file;
      } catch (error) {
        throw isDiskFull(error) ? noRoom(path, error) : error;
      }
    },
    hasRoom() {
      if (clock.monotonicMs() - space.atMs > spaceAgeMs) {
        const { bavail, bsize } = statfsSync(directory);
        space = { atMs: clock.monotonicMs(), hasRoom: bavail * bsize > reserveBytes };
      }
      return space.hasRoom;
    },
  };
};
