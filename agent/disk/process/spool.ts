/**
 * How a pack gets from a disk process to its agent: as a file that lives only in the page cache. Both sides use their
 * thread pools, so the bytes pass through neither main thread.
 */
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { isDiskFull } from '../../base/disk-full.ts';
import { bufferPool } from '../../chunk/pacing/buffer-pool.ts';
import type { ChunkBody } from '../../chunk/port.ts';

export interface Spool {
  /** A name is used once. Throws DISK_FULL. */
  put(name: string, bytes: Uint8Array): Promise<void>;
  read(name: string, length: number): Promise<Omit<ChunkBody, 'signal'>>;
  remove(name: string): void;
}

export const openSpool = (directory: string): Spool => {
  const pool = bufferPool();
  return {
    async put(name, bytes) {
      try {
        await using file = await open(join(directory, name), 'wx', 0o600);
        for (let at = 0; at < bytes.length; ) at += (await file.write(bytes, at)).bytesWritten;
      } catch (cause) {
        if (!isDiskFull(cause)) throw cause;
        throw new ShoalError('DISK_FULL', `Cannot write to ${directory}: the disk is full`, { cause });
      }
    },
    async read(name, length) {
      const bytes = pool.take(length).subarray(0, length);
      await using file = await open(join(directory, name)).catch((cause: unknown) => {
        throw new ShoalError('UNREACHABLE', `Cannot read pack ${name} from its disk process`, { cause });
      });
      const { bytesRead } = await file.read(bytes, 0, length, 0);
      if (bytesRead < length) throw new Error(`Pack ${name} has ${bytesRead} of ${length} bytes`);
      return { bytes, released: () => pool.give(bytes) };
    },
    remove: (name) => void rm(join(directory, name), { force: true }).catch(() => {}),
  };
};
