/** The chunks and fragments on a virtual disk, as its durable index names them. The host is not asked, and may be down. */
import { decodeLocation, entryKind, type Location, nameIn } from '../../agent/chunk/container/index-keys.ts';
import { blockBytes } from '../../agent/chunk/limits.ts';
import type { ChunkId } from '../../proto/ids.ts';
import { blockFile, readBlocks } from './container-files.ts';
import { singleFile } from './data-directory.ts';
import type { Disk } from './disk.ts';
import { durableChanges } from './key-value.ts';

interface Replayed {
  /** A disk that was wiped has another first record. */
  readonly first: Uint8Array | undefined;
  readonly entries: Map<ChunkId, Location>;
  records: number;
}

const indexName = '-index/';
const entryPrefix = /^chunks\/(chunk|fragment)-index\//;
const replayed = new WeakMap<Disk, Replayed>();

const entriesOn = (disk: Disk): ReadonlyMap<ChunkId, Location> => {
  const [known, first] = [replayed.get(disk), disk.durable('log 0')];
  const index = known && known.first === first ? known : { first, entries: new Map(), records: 0 };
  replayed.set(disk, index);
  for (; ; index.records++) {
    const changes = durableChanges(disk, index.records, indexName);
    if (!changes) return index.entries;
    for (const { key, value } of changes) {
      const prefix = entryPrefix.exec(Buffer.from(key).toString('latin1'))?.[0].length;
      if (!prefix || key[prefix] !== entryKind) continue;
      const name = nameIn(key.subarray(prefix));
      if (value) index.entries.set(name, decodeLocation(value));
      else index.entries.delete(name);
    }
  }
};

const shelfOf = (name: ChunkId): string => (name.includes('.') ? 'fragment' : 'chunk');
const pathOf = (name: ChunkId, { container, at }: Location): string =>
  at === 0 ? singleFile(shelfOf(name), name) : `${shelfOf(name)}/${container}`;

/** Damaged or not. */
export const keptOn = (disk: Disk): ChunkId[] => [...entriesOn(disk).keys()];

/** Damaged or not: damage shows when the copy is read or scrubbed. */
export const hasAny = (disk: Disk, name: ChunkId): boolean => entriesOn(disk).has(name);

/** Not verified. Only bytes that stay whatever happens: they are durable, and nobody has freed them since. */
export const storedBytes = (disk: Disk, name: ChunkId): Uint8Array | undefined => {
  const location = entriesOn(disk).get(name);
  if (!location) return undefined;
  const staying = (file: string): Uint8Array | undefined => disk.read(file) && disk.durable(file);
  const path = pathOf(name, location);
  const file = staying(path);
  return file && location.at > 0
    ? readBlocks(staying, path, location.at, new Uint8Array(location.length))
    : file;
};

/** One bit of this copy, and of no other in its container, is another one from now on. */
export const rotCopy = (disk: Disk, name: ChunkId, bit: number): void => {
  const location = entriesOn(disk).get(name);
  if (!location) return;
  const path = pathOf(name, location);
  const at = location.at + ((bit >>> 3) % location.length);
  if (location.at === 0) disk.rot(path, bit);
  else disk.rot(blockFile(path, at), (at % blockBytes) * 8 + (bit & 7));
};
