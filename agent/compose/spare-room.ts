/**
 * Room that an agent keeps for its own start. On a disk that others have filled to the last byte it could not even take its lock,
 * and a host that was killed there would serve nothing and delete nothing until somebody looked after it.
 */
import { rmSync, statfsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { reserveBytesDefault } from '../chunk/limits.ts';
import type { Runtime } from '../runtime/ports.ts';
import { spareRoomBytes, spareRoomLookMs } from './limits.ts';

export interface SpareRoom {
  /** Before the first write of a start: gives it up where there is no other. */
  give(): void;
  /** From now on it is taken, and taken again, whenever there is plenty. */
  keep(): void;
}

export const openSpareRoom = (
  { chance, log, timers }: Pick<Runtime, 'chance' | 'log' | 'timers'>,
  directory: string,
  plentyBytes = reserveBytesDefault,
): SpareRoom => {
  const path = join(directory, 'spare-room');
  const freeBytes = (): number => {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize;
  };
  /** Undefined: there is none. Less than all of it, where the agent was killed as it took it. */
  const keptBytes = (): number | undefined => statSync(path, { throwIfNoEntry: false })?.size;
  const take = async (): Promise<void> => {
    // Chance, for a file of zeros takes no room on some disks.
    if (keptBytes() !== spareRoomBytes && freeBytes() >= plentyBytes)
      await writeFile(path, chance.bytes(spareRoomBytes));
  };
  const keep = (): void => {
    take().catch((thrown) =>
      log.warn('cannot reserve disk space for the next start', { path, error: thrown }),
    );
    timers.after(spareRoomLookMs, keep);
  };
  return {
    give() {
      if (keptBytes() === undefined || freeBytes() >= spareRoomBytes) return;
      rmSync(path);
      log.warn('the disk is full: using the space that was reserved for this start', { path });
    },
    keep,
  };
};
