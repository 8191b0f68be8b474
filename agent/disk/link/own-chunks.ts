/**
 * Reads this host's chunks without its agent. Nothing is verified here: every caller checks a CRC or the chunk's name.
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
import type { ChunkLocator, Location } from './chunk-locator.ts';

/** Fills `into` from byte `at` on. False if this host has no such chunk, or it is shorter or cannot be read. */
export type ReadOwnChunk = (id: ChunkId, at: number, into: Uint8Array) => boolean | Promise<boolean>;

/** Files are closed, and chunks located again, after this long. Until then a deleted file keeps its space. */
const keepOpenMs = 2_000;
const [openFilesMax, locatedMax] = [4_096, 16_384];
/** What a read from the page cache takes at most. */
const fastMs = (length: number): number => 0.05 + length / MiB;
/** The share of the time for which slow reads may block the event loop, and how much of it can be saved up. */
const [blockedShareMax, allowanceMsMax] = [0.03, 10];

/** What a hole leaves at one end of a read, at least. Stored bytes may look the same. */
const edgeBytes = 4;
const isZero = (bytes: Uint8Array, at: number): boolean =>
  bytes.subarray(at, at + edgeBytes).every((byte) => byte === 0);
const mayBeHole = (bytes: Uint8Array): boolean => isZero(bytes, 0) || isZero(bytes, bytes.length - edgeBytes);

const isSame = (a: readonly Location[], b: readonly Location[]): boolean =>
  a[0]?.path === b[0]?.path && a[0]?.at === b[0]?.at;

export const openOwnChunks = (
  { clock, timers }: Pick<Runtime, 'clock' | 'timers'>,
  locator: ChunkLocator,
): ReadOwnChunk => {
  /** By path. Null: it cannot be opened. */
  const files = new Map<string, number | null>();
  /** Empty: the chunk is not here. */
  const located = new Map<ChunkId, readonly Location[]>();
  let isClosingSoon = false;
  let [allowanceMs, countedMs] = [allowanceMsMax, clock.monotonicMs()];
  const [buffers, wasReadRecently] = [bufferPool(), recentReads()];

  const closeAll = (): void => {
    for (const fd of files.values()) if (fd !== null) closeSync(fd);
    files.clear();
    located.clear();
    locator.close();
    isClosingSoon = false;
  };
  const remember = (id: ChunkId, locations: readonly Location[]): readonly Location[] => {
    if (!isClosingSoon) timers.after(keepOpenMs, closeAll);
    isClosingSoon = true;
    if (located.size >= locatedMax) located.clear();
    located.set(id, locations);
    return locations;
  };
  const open = (path: string): number | null => {
    try {
      return openSync(path, 'r');
    } catch {
      return null;
    }
  };
  const readNow = ({ path, at: start }: Location, at: number, into: Uint8Array): boolean => {
    if (!files.has(path)) files.set(path, open(path));
    const fd = files.get(path) ?? null;
    try {
      return fd !== null && readSync(fd, into, 0, into.length, start + at) === into.length;
    } catch {
      return false;
    }
  };
  const readLater = async (from: readonly Location[], at: number, into: Uint8Array): Promise<boolean> => {
    for (const { path, at: start } of from)
      if (await partReads.run(() => partOfFile(path, start + at, into)).catch(() => false)) return true;
    return false;
  };
  const readPastCache = async (from: readonly Location[], at: number, into: Uint8Array): Promise<boolean> => {
    for (const { path, at: start } of from)
      if (await partReads.run(() => readPartDirectly(path, start + at, into, buffers)).catch(() => false))
        return true;
    // The file system may not be able to.
    return readLater(from, at, into);
  };
  const read = (id: ChunkId, from: readonly Location[], at: number, into: Uint8Array) => {
    // The bytes behind a chunk are another chunk's.
    if (at + into.length > (from[0]?.length ?? 0)) return false;
    if (into.length >= directBytesMin && !wasReadRecently(`${id}/${at}`))
      return readPastCache(from, at, into);
    const startMs = clock.monotonicMs();
    allowanceMs = Math.min(allowanceMsMax, allowanceMs + (startMs - countedMs) * blockedShareMax);
    countedMs = startMs;
    if (allowanceMs < 0 || (files.size >= openFilesMax && !from.every(({ path }) => files.has(path))))
      return readLater(from, at, into);
    const isRead = from.some((location) => readNow(location, at, into));
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs > fastMs(into.length)) allowanceMs -= tookMs;
    return isRead;
  };

  return (id, at, into) => {
    const from = located.get(id) ?? remember(id, locator.locate(id));
    if (from.length === 0) return false;
    // A chunk that has moved or was deleted leaves a hole or no file. Its zeros would send the caller to the agent.
    const unlessMoved = (isRead: boolean): ReturnType<ReadOwnChunk> => {
      if (isRead && !mayBeHole(into)) return true;
      const now = locator.locate(id);
      if (!isSame(now, from)) return read(id, remember(id, now), at, into);
      if (!isRead && from.every(({ path }) => files.get(path) === null)) remember(id, []);
      return isRead;
    };
    const isRead = read(id, from, at, into);
    return typeof isRead === 'boolean' ? unlessMoved(isRead) : isRead.then(unlessMoved);
  };
};
