/** A run of one round on a cluster of its own. All that it makes it takes away again, unless it finds a violation. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkActivity } from './check.ts';
import { openRig, type Rig, type RigOptions } from './rig.ts';
import { type RoundOptions, runRound } from './round.ts';
import type { Workload } from './workloads/workload.ts';

export interface ChaosOptions extends RigOptions, RoundOptions {
  /** Beside the objects. */
  readonly workloads?: (rig: Rig) => Promise<Workload[]>;
  /** Leave the data where they are even when all went well. */
  readonly keep?: boolean;
}

export type Report = Awaited<ReturnType<typeof runChaos>>;

export const runChaos = async (options: ChaosOptions) => {
  const { seed } = options;
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), `shoal-chaos-${seed}-`));
  let isClean = false;
  cleanup.defer(async () => {
    if (isClean && !options.keep) await rm(directory, { recursive: true, force: true });
  });
  const rig = await openRig(cleanup, directory, options);
  const round = await runRound(rig, (await options.workloads?.(rig)) ?? [], options);
  for (const what of checkActivity(round.acknowledged)) rig.violate('work', what);
  isClean = rig.violations.length === 0;
  return { ...round, seed, directory, violations: rig.violations };
};
