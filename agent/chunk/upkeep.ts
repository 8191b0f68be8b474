/** How the keepers of this host stand, for operators. */

import { chunkBytesMax } from './limits.ts';
import type { Held } from './local/port.ts';
import type { Repair } from './repair/repair.ts';
import type { Danger, RepairCause, RepairQueue } from './repair/repair-queue.ts';
import type { ScrubStatus } from './repair/scrub.ts';
import type { ChunkSyncer } from './repair/sync.ts';

export interface RepairStatus extends Readonly<Record<RepairCause, number>> {
  /** The same chunks by the good copies that other owners have. */
  readonly copies: Readonly<Record<Danger, number>>;
  /** About: chunks times the mean of those that were repaired, are here or wait, and `rebalancingBytes`. */
  readonly bytesLeft: number;
  /** About: what a new layout gives this host, and it has yet to fetch. */
  readonly rebalancingBytes: number;
  /** At the rate of the last minute; null: nothing was fetched in it. */
  readonly secondsLeft: number | null;
  /** Since the start of the agent. */
  readonly repairedBytes: number;
  /** Chunks that are still single files, and have yet to move into containers. */
  readonly filesToMove: number;
}

export interface Upkeep {
  readonly repair: RepairStatus;
  readonly scrub: ScrubStatus;
}

export const repairStatus = ({
  queue,
  repair,
  syncer,
  held,
}: {
  readonly queue: RepairQueue;
  readonly repair: Repair;
  readonly syncer: Pick<ChunkSyncer, 'bytesLeft'>;
  readonly held: Held;
}): RepairStatus => {
  const { missing, damaged, ...copies } = queue.counts;
  const { repairedBytes, repairedChunks, bytesPerSecond } = repair;
  const mean =
    repairedChunks > 0
      ? repairedBytes / repairedChunks
      : held.chunks > 0
        ? held.usedBytes / held.chunks
        : (repair.waitingChunkBytes ?? chunkBytesMax);
  const toSync = syncer.bytesLeft();
  const rebalancingBytes = toSync ?? 0;
  const bytesLeft = Math.round((missing + damaged) * mean) + rebalancingBytes;
  const isKnown = toSync !== undefined && (bytesLeft === 0 || bytesPerSecond > 0);
  const secondsLeft = isKnown ? Math.ceil(bytesLeft && bytesLeft / bytesPerSecond) : null;
  const filesToMove = held.singleFiles;
  return { missing, damaged, copies, bytesLeft, rebalancingBytes, secondsLeft, repairedBytes, filesToMove };
};

/** Of copies and stripes together. */
export const sumRepairs = (x: RepairStatus, y: RepairStatus): RepairStatus => ({
  missing: x.missing + y.missing,
  damaged: x.damaged + y.damaged,
  copies: {
    one: x.copies.one + y.copies.one,
    unknown: x.copies.unknown + y.copies.unknown,
    several: x.copies.several + y.copies.several,
    none: x.copies.none + y.copies.none,
  },
  bytesLeft: x.bytesLeft + y.bytesLeft,
  rebalancingBytes: x.rebalancingBytes + y.rebalancingBytes,
  secondsLeft:
    x.secondsLeft === null || y.secondsLeft === null ? null : Math.max(x.secondsLeft, y.secondsLeft),
  repairedBytes: x.repairedBytes + y.repairedBytes,
  filesToMove: x.filesToMove + y.filesToMove,
});
