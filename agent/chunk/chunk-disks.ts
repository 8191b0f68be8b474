/**
 * Adds chunk directories to a running host, and empties others into the rest.
 *
 * A directory that is avoided takes a new chunk only when no other can, and its chunks move off one by one, each written
 * to its new place before the old one is freed. The host keeps its copy throughout. Which directories are avoided is
 * the caller's decision (`cluster/disks/host-disks.ts`).
 */
import { join } from 'node:path';
import { hasCode } from '../../proto/error.ts';
import type { Files } from '../base/files.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { Timers } from '../runtime/ports.ts';
import type { Inspected } from './container/inspect.ts';
import { type DirectoryKind, isUnmounted } from './disk/data-directory.ts';
import { keepOpenMs } from './disk/open-files.ts';
import type { ChunkFiles } from './local/port.ts';
import type { Classes } from './open-classes.ts';
import type { Pace } from './pacing/pace.ts';

export interface ChunkDisk {
  readonly path: string;
  /** Why it is no longer used, if it has failed. */
  readonly failure: string | undefined;
  readonly usedBytes: number;
}

export interface ChunkDisks {
  paths(): readonly string[];
  list(): readonly ChunkDisk[];
  /** How long a small synced write takes there. Undefined if the directory has failed, or takes no write. */
  timeWrite(path: string): Promise<number | undefined>;
  /** A disk was mounted there when the host last used it, and none is now. */
  isUnmounted(path: string): Promise<boolean>;
  /** The directory must hold no chunks. Throws if it cannot be written, and is then not used. */
  add(path: string): Promise<void>;
  /** Moves the directory's chunks to those that are not avoided, until they have no room. It yields to clients. */
  moveOff(path: string, signal: AbortSignal): Promise<void>;
  /**
   * Stops using a directory that is empty, deletes shoal's folders in it, and waits until no file there is open.
   * Resolves with false, and changes nothing, if it still holds a chunk or has failed.
   */
  remove(path: string): Promise<boolean>;
  /** Takes a removed directory off the list of classes. One that has failed is given up with what it holds, and is not touched. */
  forget(path: string): Promise<void>;
}

/** Enough for short chunks to share their syncs, and at most 32 MiB of memory. */
const movesAtOnce = 8;

export const chunkDisks = (parts: {
  readonly shelves: readonly ChunkFiles[];
  readonly classes: Classes;
  readonly pace: Pace;
  readonly timers: Pick<Timers, 'sleep'>;
  readonly removePath: Files['remove'];
  known(): ReadonlyMap<string, DirectoryKind>;
  /** After the list of directories has changed. */
  changed(): Promise<void>;
}): ChunkDisks => {
  const { shelves, classes, pace } = parts;
  const directories = shelves[0]?.directories ?? [];

  /** Those of the same class if it has room. */
  const targetsFor = (path: string): readonly string[] => {
    const { withRoom, classOf } = classes.directories;
    const same = withRoom(classOf(path) ?? 'hdd');
    return same.length > 0 ? same : [...withRoom('ssd'), ...withRoom('hdd')];
  };

  async function* whileRoom(files: ChunkFiles, path: string): AsyncGenerator<Inspected> {
    let count = 0;
    for await (const chunk of files.inspect(path)) {
      if (count++ % movesAtOnce === 0) await classes.directories.measure();
      const targets = targetsFor(path);
      if (targets.length === 0 || targets.includes(path)) return;
      yield chunk;
    }
  }

  const detach = (path: string): Promise<unknown> => Promise.all(shelves.map((files) => files.detach(path)));

  return {
    paths: () => directories.map(({ path }) => path),
    list: () =>
      directories.map(({ path, retired }) => ({
        path,
        failure: retired,
        usedBytes: shelves.reduce((sum, files) => sum + files.held(path).usedBytes, 0),
      })),
    async timeWrite(path) {
      const directory = directories.find((each) => each.path === path && each.retired === undefined);
      return directory?.timeWrite?.().catch(() => undefined);
    },
    isUnmounted: (path) => isUnmounted(path, parts.known().get(path)),
    async add(path) {
      try {
        for (const files of shelves) await files.attach(path);
        await classes.add(path);
      } catch (thrown) {
        await detach(path);
        throw thrown;
      }
      await parts.changed();
    },
    async moveOff(path, signal) {
      for (const files of shelves) {
        if (files.held(path).chunks === 0 || targetsFor(path).length === 0) continue;
        const move = ({ id, length }: Inspected): Promise<void> => {
          const work = (): Promise<void> => {
            const targets = targetsFor(path);
            // The drain may have been cancelled, or the chunk may have moved by itself.
            const isDue = !targets.includes(path) && files.locate(id)?.directory === path;
            return isDue ? files.move(id, (each) => targets.includes(each)) : Promise.resolve();
          };
          // A damaged copy has been set aside for repair. A failing disk may have thousands.
          return pace
            .run({ work: 'repair', directory: path, bytes: length }, work, signal)
            .catch((thrown: unknown) => {
              if (!hasCode(thrown, 'DAMAGED')) throw thrown;
            });
        };
        await mapLimit(whileRoom(files, path), movesAtOnce, move, signal);
      }
    },
    async remove(path) {
      await Promise.all(shelves.map((files) => files.indexed()));
      if (!directories.some((each) => each.path === path)) return true;
      // Nothing is awaited between this check and the start of `detach`, so no chunk can arrive.
      if (!shelves.every((files) => files.isEmpty(path))) return false;
      await detach(path);
      await parts.changed();
      for (const folder of ['v1', 'v2']) await parts.removePath(join(path, folder));
      // Disk processes keep the files that they have read open too.
      await parts.timers.sleep(1.5 * keepOpenMs);
      return true;
    },
    async forget(path) {
      await detach(path);
      classes.remove(path);
      await parts.changed();
    },
  };
};
