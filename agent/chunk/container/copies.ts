/**
 * The one copy that a host keeps of each chunk: finds, reads, writes and drops it, in a container or as a single file.
 * Whoever changes a copy holds its chunk's lock.
 */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Chance } from '../../runtime/ports.ts';
import { chunkIdOf } from '../chunk-name.ts';
import type { DataDirectory } from '../disk/data-directory.ts';
import { blockBytes, roundToBlocks } from '../limits.ts';
import type { BufferPool } from '../pacing/buffer-pool.ts';
import { type Appender, openAppender } from './appender.ts';
import { isAligned } from './batch.ts';
import type { ChunkIndex } from './chunk-index.ts';
import type { Location } from './index-keys.ts';
import { emptyTally, type Tally } from './tally.ts';

/** A directory, with what this shelf keeps about it. */
export interface Home {
  readonly directory: DataDirectory;
  readonly appender: Appender;
  /** The container that stands for its single files. */
  readonly singles: string;
  readonly tally: Tally;
  /** Puts under way. */
  writes: number;
}

export interface Copy extends Location {
  readonly home: Home;
}

export interface Copies {
  readonly homes: readonly Home[];
  /** By container. One that the index knows and this lacks is lost, or its disk is not there. */
  readonly homeOf: ReadonlyMap<string, Home>;
  /** After its file was removed. */
  forget(container: string): void;
  addHome(directory: DataDirectory): Home;
  /** Its containers count as lost from then on. */
  removeHome(home: Home): void;
  find(name: ChunkId): Copy | undefined;
  /** Not verified. Undefined if the file is gone or too short. Throws DAMAGED if the disk cannot read it. */
  read(name: ChunkId, copy: Copy, buffers?: BufferPool): Promise<Uint8Array | undefined>;
  /** Takes the place of any former copy. Does not check the directory's reserve. */
  write(name: ChunkId, bytes: Uint8Array, home: Home): Promise<void>;
  /** Gives back the space of a copy that another has replaced. */
  release(name: ChunkId, copy: Copy): Promise<unknown>;
  /** Removes the entry and gives the space back. */
  drop(name: ChunkId, copy: Copy): Promise<void>;
}

export const isSingle = ({ at }: Location): boolean => at === 0;

export const openCopies = async ({
  directories,
  index,
  formats,
  chance,
}: {
  readonly directories: readonly DataDirectory[];
  readonly index: ChunkIndex;
  readonly formats: Pick<Formats, 'has'>;
  readonly chance: Pick<Chance, 'random'>;
}): Promise<Copies> => {
  const homeOf = new Map<string, Home>();
  index.onUsage((container, before, after) => {
    const tally = homeOf.get(container)?.tally;
    tally?.subtract(container, before);
    tally?.add(container, after);
  });
  const forget = (container: string): void => {
    homeOf.get(container)?.tally.subtract(container, index.usages.get(container));
    homeOf.delete(container);
  };
  const assign = (container: string, home: Home): void => {
    if (homeOf.has(container)) forget(container);
    homeOf.set(container, home);
    home.tally.add(container, index.usages.get(container));
  };
  const randomDigits = (): string =>
    Math.floor(chance.random() * 2 ** 24)
      .toString(16)
      .padStart(6, '0');
  const newContainer = (home: Home): string => {
    const container = randomDigits() + randomDigits();
    if (homeOf.has(container) || index.usages.has(container)) return newContainer(home);
    assign(container, home);
    return container;
  };
  const homes: Home[] = [];
  const addHome = (directory: DataDirectory): Home => {
    const home: Home = {
      directory,
      appender: openAppender({ directory, index, newContainer: () => newContainer(home) }),
      singles: chunkIdOf(Buffer.from(directory.path)).slice(0, 12),
      tally: emptyTally(),
      writes: 0,
    };
    if (directory.singles.folders.length > 0 || !formats.has('chunkContainers')) assign(home.singles, home);
    homes.push(home);
    return home;
  };
  directories.forEach(addHome);
  const listed = await Promise.all(
    directories.map(({ containers, retire }) =>
      containers.list().catch((): string[] => {
        retire('its containers cannot be listed');
        return [];
      }),
    ),
  );
  for (const [at, home] of homes.entries()) for (const container of listed[at] ?? []) assign(container, home);

  const writeSingle = async (name: ChunkId, bytes: Uint8Array, home: Home): Promise<void> => {
    await home.directory.singles.write(name, bytes);
    await index.transact((writer) =>
      writer.set(name, { container: home.singles, at: 0, length: bytes.length }),
    );
  };
  const release = (name: ChunkId, copy: Copy): Promise<unknown> => {
    const { singles, containers } = copy.home.directory;
    if (isSingle(copy)) return singles.remove(name);
    return isAligned(copy.length)
      ? containers.punch(copy.container, copy.at, roundToBlocks(copy.length))
      : Promise.resolve();
  };

  return {
    homes,
    homeOf,
    forget,
    addHome,
    removeHome(home) {
      homes.splice(homes.indexOf(home), 1);
      for (const [container, own] of homeOf) if (own === home) forget(container);
    },
    release,
    find(name) {
      const location = index.get(name);
      const home = location && homeOf.get(location.container);
      return home && { ...location, home };
    },
    read: (name, copy, buffers) =>
      isSingle(copy)
        ? copy.home.directory.singles.read(name, buffers)
        : copy.home.directory.containers.read(copy.container, copy.at, copy.length, buffers),
    write: (name, bytes, home) =>
      formats.has('chunkContainers') ? home.appender.append(name, bytes) : writeSingle(name, bytes, home),
    async drop(name, copy) {
      const { directory } = copy.home;
      // The block of its header remains.
      const punched =
        isAligned(copy.length) && directory.containers.holesFreeSpace ? copy.length - blockBytes : 0;
      const forget = (): Promise<void> => index.transact((writer) => writer.set(name, undefined, punched));
      try {
        await forget();
      } catch (thrown) {
        if (!hasCode(thrown, 'DISK_FULL')) throw thrown;
        // The index may be on the same disk, and need this very space.
        await release(name, copy);
        return forget();
      }
      await release(name, copy).catch((thrown: unknown) => {
        if (directory.retired === undefined && !directory.isStalled) throw thrown;
      });
    },
  };
};
