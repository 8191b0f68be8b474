/** Fills the data directory of a stopped host with chunks and their reference rows, much faster than uploads would. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { dropSum } from '../../../agent/store/lmdb-key-value.ts';
import type { Stamp } from '../../../proto/stamp.ts';
import { sized } from '../size.ts';
import { openBulkStore } from './bulk-store.ts';
import { fillContainers } from './containers.ts';
import { unnamedChunks } from './made-chunks.ts';

/** More would only wait for the store's lock. */
const threads = sized(Math.min(4, availableParallelism()), 1);

const onThreads = (work: object): Promise<unknown> =>
  Promise.all(
    Array.from({ length: threads }, (_, thread) => {
      const workerData = { ...work, thread, threads };
      const resourceLimits = { maxYoungGenerationSizeMb: 192 };
      return once(new Worker(new URL('thread.ts', import.meta.url), { workerData, resourceLimits }), 'exit');
    }),
  );

export const fillHost = async (
  dataDir: string,
  {
    count,
    chunkBytes,
    stamp,
    perContainer,
  }: {
    readonly count: number;
    readonly chunkBytes: number;
    readonly stamp: Stamp;
    readonly perContainer?: number;
  },
): Promise<void> => {
  const chunks = unnamedChunks(count, chunkBytes);
  await onThreads({ job: 'names', chunks });
  const store = openBulkStore(dataDir);
  await Promise.all([
    onThreads({ job: 'rows', chunks, dataDir, stamp }),
    fillContainers(dataDir, store, chunks, perContainer),
  ]);
  await store.close();
  // The bulk store does not keep the checksum. The agent computes a new one.
  await dropSum(join(dataDir, 'rows'));
  // Or the agent's first syncs would wait for all of this.
  execFileSync('sync', ['--file-system', dataDir]);
};
