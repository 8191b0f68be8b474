/**
 * Reads this host's chunk files without its agent. Nothing is verified here.
 *
 * A read from the page cache takes a tenth of the CPU time of a trip to the thread pool, so reads are synchronous while
 * they are fast. Those that wait for the device use up an allowance, and without one reads go to the thread pool.
 * Long reads bypass the page cache until they are repeated.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import type { ChunkId } from '../../../proto/ids.ts';
import { MiB } from '../../../proto/units.ts';
import { partOfFile } from '../../chunk/disk/open-files.ts';
import { partReads } from '../../chunk/disk/pool-share.ts';
import { readPartDirectly, recentReads } from '../../chunk/disk/whole-file.ts';
import { directBytesMin } from '../../chunk/limits.ts';
import { bufferPool } from '../../chunk/pacing/buffer-pool.ts';
import type { Runtime } from '../../runtime/ports.ts';

/** Fills `into` from byte `at` on. False if this host has no such file, or it is shorter or cannot be read. */
export type ReadOwnChunk = (id: ChunkId, at: number, into: Uint8Array) => boolean | Promise<boolean>;

/** Files are closed, and missing ones looked for again, after this long. Until then a deleted file keeps its space. */
const keepOpenMs = 2_000;
const openFilesMax = 4_096;
/** What a read from the page cache takes at most. */
const fastMs = (length: number): number => 0.05 + length / MiB;
/** The share of the time for which slow reads may block the event loop, and how much of it can be saved up. */
const [blockedShareMax, allowanceMsMax] = [0.03, 10];

export const openOwnChunks = (
  { clock, timers }: Pick<Runtime, 'clock' | 'timers'>,
  directories: () => readonly string[],
): ReadOwnChunk => {
  /** Null: the chunk is not here. */
  const files = new Map<ChunkId, number | null>();
  let [allowanceMs, countedMs] = [allowanceMsMax, clock.monotonicMs()];
  const [buffers, wasReadRecently] = [bufferPool(), recentReads()];

  const pathsOf = (id: ChunkId): string[] =>
    directories().map((directory) => `${directory}/v1/chunk/${id.slice(0, 2)}/${id}`);
  const closeAll = (): void => {
    for (const fd of files.values()) if (fd !== null) closeSync(fd);
    files.clear();
  };
  const open = (id: ChunkId): number | null => {
    for (const path of pathsOf(id))
      try {
        return openSync(path, 'r');
      } catch {
        // It may be in the next directory.
      }
    return null;
  };
  const readNow = (id: ChunkId, at: number, into: Uint8Array): boolean => {
    let fd = files.get(id);
    if (fd === undefined) {
      if (files.size === 0) timers.after(keepOpenMs, closeAll);
      fd = open(id);
      files.set(id, fd);
    }
    try {
      return fd !== null && readSync(fd, into, 0, into.length, at) === into.length;
    } catch {
      return false;
    }
  };
  const readLater = async (id: ChunkId, at: number, into: Uint8Array): Promise<boolean> => {
    for (const path of pathsOf(id))
      if (await partReads.run(() => partOfFile(path, at, into)).catch(() => false)) return true;
    return false;
  };
  const readPastCache = async (id: ChunkId, at: number, into: Uint8Array): Promise<boolean> => {
    for (const path of pathsOf(id))
      if (await partReads.run(() => readPartDirectly(path, at, into, buffers)).catch(() => false))
        return true;
    // The file system may not be able to.
    return readLater(id, at, into);
  };

  return (id, at, into) => {
    const known = files.get(id);
    if (known === null) return false;
    if (into.length >= directBytesMin && !wasReadRecently(`${id}/${at}`)) return readPastCache(id, at, into);
    const startMs = clock.monotonicMs();
    allowanceMs = Math.min(allowanceMsMax, allowanceMs + (startMs - countedMs) * blockedShareMax);
    countedMs = startMs;
    if (allowanceMs < 0 || (known === undefined && files.size >= openFilesMax))
      return readLater(id, at, into);
    const isRead = readNow(id, at, into);
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs > fastMs(into.length)) allowanceMs -= tookMs;
    return isRead;
  };
};
