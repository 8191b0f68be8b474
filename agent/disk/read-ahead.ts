/**
 * Reads ahead of a guest that streams. A window of a fragmented range takes about as many requests as one read in it,
 * and the next window is fetched while the guest works through this one. Windows belong to a root, which never changes.
 */
import { boundedMap } from '../base/bounded-map.ts';
import type { Gate } from '../chunk/pacing/gate.ts';
import type { Timers } from '../runtime/ports.ts';
import { blocksOf } from './blocks.ts';
import { giveBuffer, takeBuffer } from './buffers.ts';
import { readAheadAfterBlocks, readAheadBlocks, readAheadKeepMs } from './limits.ts';
import { blockBytes } from './port.ts';
import type { Root } from './record.ts';

/** As `Store.read`. */
type Read = (root: Root, block: number, into: Uint8Array) => Promise<boolean>;

export interface ReadAhead {
  /** Call it once for each request of the guest, before the reads that it leads to. */
  note(root: Root, block: number, count: number): void;
  read(root: Root, block: number, into: Uint8Array): Promise<unknown>;
}

interface Window {
  readonly root: Root;
  /** Undefined if it could not be read. */
  readonly bytes: Promise<Uint8Array | undefined>;
  drop(): void;
}

/** Streams of one disk that are told apart. */
const streamsMax = 8;

/** `places` bounds the windows of all disks together. */
export const openReadAhead = (timers: Timers, places: Gate, readRoot: Read): ReadAhead => {
  const windows = new Map<number, Window>();
  /** The length of each stream, by the block that would continue it. */
  const streams = boundedMap<number, number>(streamsMax);
  /** Reads that the page cache answers gain less from a window than its extra copy costs. */
  let isCheap = true;

  const read: Read = async (root, block, into) => {
    isCheap = await readRoot(root, block, into);
    return isCheap;
  };
  const load = (root: Root, index: number): void => {
    if (windows.get(index)?.root === root) return;
    windows.get(index)?.drop();
    const leave = places.tryEnter();
    if (!leave) return;
    const buffer = takeBuffer(readAheadBlocks * blockBytes);
    const bytes = read(root, index * readAheadBlocks, buffer).then(
      () => buffer,
      () => undefined,
    );
    const drop = (): void => {
      cancel();
      windows.delete(index);
      // Readers that wait for it were there first, and copy at once.
      void bytes.then((loaded) => loaded && giveBuffer(loaded)).finally(leave);
    };
    const cancel = timers.after(readAheadKeepMs, drop);
    windows.set(index, { root, bytes, drop });
  };

  return {
    note(root, block, count) {
      const length = (streams.get(block) ?? 0) + count;
      const isStream = streams.delete(block) && length >= readAheadAfterBlocks;
      streams.set(block + count, length);
      if (!isStream) return;
      const index = Math.floor(block / readAheadBlocks);
      windows.get(index - 1)?.drop();
      if (!isCheap) load(root, index + 1);
    },
    read(root, block, into) {
      const window = windows.get(Math.floor(block / readAheadBlocks));
      const [skip, count] = [block % readAheadBlocks, into.length / blockBytes];
      if (window?.root !== root || skip + count > readAheadBlocks) return read(root, block, into);
      return window.bytes.then((bytes) =>
        bytes ? into.set(blocksOf(bytes, skip, count)) : (read(root, block, into) as Promise<unknown>),
      );
    },
  };
};
