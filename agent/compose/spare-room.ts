/**
 * Room that an agent keeps for its start and for deletions. On a disk that others have filled to the last byte it could not
 * even take its lock, and a host that was killed there would serve nothing and delete nothing.
 */
import { rmSync, statfsSync, statSync } from 'node:fs';
import { truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hourMs } from '../../proto/units.ts';
import { reserveBytesDefault } from '../chunk/limits.ts';
import type { Runtime } from '../runtime/ports.ts';
import { spareRoomBytes, spareRoomLookMs, spareRoomStepBytes } from './limits.ts';

export interface SpareRoom {
  /** Before the first write of a start: gives it up where there is no other. */
  give(): void;
  /** From now on it is taken, and taken again, whenever there is plenty, and up to half is freed when the disk is full. */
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
  const adjust = async (): Promise<void> => {
    const [kept, free] = [keptBytes() ?? 0, freeBytes()];
    if (free < spareRoomStepBytes && kept > spareRoomBytes / 2) {
      await truncate(path, kept - spareRoomStepBytes);
      log.warn('the disk is full: using the space that was reserved for deletions', { path });
    }
    // Chance, for a file of zeros takes no room on some disks.
    if (kept !== spareRoomBytes && free >= plentyBytes) await writeFile(path, chance.bytes(spareRoomBytes));
  };
  const keep = (): void =>
    void adjust().then(
      () => timers.after(spareRoomLookMs, keep),
      (error: unknown) => {
        log.warn('cannot reserve disk space for the next start', { path, error });
        timers.after(hourMs, keep);
      },
    );
  return {
    give() {
      if (keptBytes() === undefined || freeBytes() >= spareRoomBytes / 2) return;
      rmSync(path);
      log.warn('the disk is full: using the space that was reserved for this start', { path });
    },
    keep,
  };
};
