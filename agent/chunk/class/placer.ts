/**
 * Puts a host's chunks into directories of the class that they want, and moves those that lie in the other one.
 *
 * An upload names its class. Every other put (repair, rebalancing, a restore, an older agent) names none, and the
 * chunk's references are asked. A host with one class asks nothing.
 */

import type { ChunkId } from '../../../proto/ids.ts';
import type { DiskClass } from '../../../proto/policy.ts';
import type { Log } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { ChunkFiles, EnterDirectory } from '../local/port.ts';
import type { Pace } from '../pacing/pace.ts';
import { type DirectoryClasses, otherClass } from './directories.ts';

/** As `ChunkFiles.put`. A chunk that is here already moves to an SSD for it, but not off one: another user may want it there. */
export type PutAs = (
  id: ChunkId,
  bytes: Uint8Array,
  signal?: AbortSignal,
  diskClass?: DiskClass,
  enter?: EnterDirectory,
  reserveShare?: number,
) => Promise<void>;

export interface Placer {
  /** Their `put` chooses the directory by class. */
  readonly files: ChunkFiles;
  readonly putAs: PutAs;
  /** Moves the chunk if it wants the other class and that has room. It yields to clients. */
  settle(id: ChunkId, signal: AbortSignal): Promise<void>;
}

export const placer = ({
  log,
  files,
  classes,
  pace,
  wanted,
}: {
  readonly log: Log;
  readonly files: ChunkFiles;
  readonly classes: DirectoryClasses;
  readonly pace: Pace;
  /** Undefined where that cannot be told. */
  wanted(id: ChunkId): Promise<DiskClass | undefined>;
}): Placer => {
  const ask = (id: ChunkId): Promise<DiskClass | undefined> =>
    wanted(id).catch(reportUnexpected({ log }, 'find the class of a chunk'));

  /** The class that the chunk could move to now. */
  const destination = (id: ChunkId): DiskClass | undefined => {
    const place = files.locate(id);
    const here = place && classes.classOf(place.directory);
    return here && classes.withRoom(otherClass(here)).length > 0 ? otherClass(here) : undefined;
  };

  const move = async (id: ChunkId, to: DiskClass): Promise<void> => {
    const paths = classes.withRoom(to);
    await files
      .move(id, (path) => paths.includes(path))
      .catch((thrown: unknown) => {
        log.debug('a chunk could not be moved to its class yet', { chunk: id, thrown });
      });
  };

  const putByClass: PutAs = async (id, bytes, signal, asked, enter, reserveShare) => {
    const diskClass = asked ?? (await ask(id)) ?? 'hdd';
    const own = classes.withRoom(diskClass);
    const paths = own.length > 0 ? own : classes.withRoom(otherClass(diskClass));
    await files.put(id, bytes, signal, (path) => paths.includes(path), enter, reserveShare);
    if (diskClass === 'ssd' && destination(id) === 'ssd') await move(id, 'ssd');
  };
  const putAs: PutAs = (id, bytes, signal, diskClass, enter, reserveShare) =>
    classes.isMixed()
      ? putByClass(id, bytes, signal, diskClass, enter, reserveShare)
      : files.put(id, bytes, signal, undefined, enter, reserveShare);

  return {
    files: {
      ...files,
      put: (id, bytes, signal, _prefer, enter) => putAs(id, bytes, signal, undefined, enter),
    },
    putAs,
    async settle(id, signal) {
      const to = destination(id);
      const question = async (): Promise<boolean> => to !== undefined && (await ask(id)) === to;
      const place = (await pace.run({ work: 'collect', bytes: 0 }, question, signal)) && files.locate(id);
      if (to && place)
        await pace.run(
          { work: 'tidy', directory: place.directory, bytes: place.length },
          () => move(id, to),
          signal,
        );
    },
  };
};
