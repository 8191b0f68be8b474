/**
 * Servers and chunks may share a file system. Servers are offered only the space that is free or already theirs,
 * and the chunk store leaves alone what servers were promised and have not written yet.
 */

import { statfsSync } from 'node:fs';
import { glob, lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { GiB, secondMs } from '../../../proto/units.ts';
import { unlessAbsent } from '../../base/absent.ts';
import { usableBytes } from '../../base/files.ts';
import { type Pool, poolOf } from '../../base/mounts.ts';
import type { Clock } from '../../runtime/ports.ts';
import { imageReserveBytes } from '../limits.ts';
import type { Claims } from './claims.ts';

export interface DiskSpace {
  /** What all claims together may reach. */
  capacityGiB(): number;
  /** The free space of that pool that belongs to servers. */
  promisedBytes(pool: Pool): number;
}

/** Measuring looks at every file of every machine. */
const measurementKeptMs = 10 * secondMs;
/** The unit of `Stats.blocks`. */
const blockBytes = 512;

const measureMachines = async (directory: string): Promise<number> => {
  let blocks = 0;
  for await (const path of glob(['machines/**', 'machines-*/*/*'], { cwd: directory }))
    blocks += (await lstat(join(directory, path)).catch(unlessAbsent))?.blocks ?? 0;
  return blocks * blockBytes;
};

export const openDiskSpace = (
  { clock, claims }: { readonly clock: Clock; readonly claims: Pick<Claims, 'total'> },
  { directory, diskRatio = 1 }: { readonly directory: string; readonly diskRatio?: number },
): DiskSpace => {
  const ownPool = poolOf(directory);
  let [measuredBytes, dueMs] = [0, -Infinity];

  /** The last measurement. The next one runs in the background, because listing a folder on a hung disk blocks. */
  const writtenBytes = (): number => {
    if (clock.monotonicMs() < dueMs) return measuredBytes;
    dueMs = Infinity;
    void measureMachines(directory)
      .catch(() => measuredBytes)
      .then((bytes) => {
        [measuredBytes, dueMs] = [bytes, clock.monotonicMs() + measurementKeptMs];
      });
    return measuredBytes;
  };
  writtenBytes();

  return {
    capacityGiB() {
      const bytes = Math.max(0, usableBytes(statfsSync(directory)) - imageReserveBytes) + writtenBytes();
      return Math.floor((bytes / GiB) * diskRatio);
    },
    promisedBytes: (pool) =>
      pool === ownPool
        ? Math.max(0, Math.ceil((claims.total().diskGiB * GiB) / diskRatio) - writtenBytes())
        : 0,
  };
};
