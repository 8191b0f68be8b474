/** One run of the sweep: a seam of one host of three breaks for good, and the servers must run all the same. */
import { secondMs } from '../../../../proto/units.ts';
import { diskProcessesOf } from '../../program/disk-processes.ts';
import { runSeed } from '../../scenario.ts';
import { type Cloud, runCloud } from '../cloud.ts';
import { collectSeams, type Mode, openSeam } from './seams.ts';
import { openTrio, victimName } from './trio.ts';

/** Resolves with the broken law, if any. */
export const simulate = async (direct: (cloud: Cloud) => Promise<void>, seed = 1, options = {}) =>
  (
    await runSeed(
      { name: 'sweep', eventsMax: 5_000_000, run: (world) => runCloud(world, direct) },
      seed,
      options,
    )
  ).violation;

/** From a run without a fault, so that a new member or program needs no entry anywhere. */
export const listSeams = async (): Promise<string[]> => {
  const names = new Set<string>();
  const violation = await simulate(async (cloud) => {
    collectSeams(cloud, names);
    await (await openTrio(cloud)).events['live migration']();
  });
  if (violation) throw new Error(violation);
  return [...names];
};

/** The events, then a restart of the agent if that is asked for, and in the end the repair. */
export const sweepSeam = async (
  name: string,
  mode: Mode,
  { events, restarts = false, seed = 1, options = {} },
) => {
  let seam: ReturnType<typeof openSeam>;
  const direct = async (cloud: Cloud) => {
    seam = openSeam(cloud, victimName, name, mode);
    const trio = await openTrio(cloud);
    const { victim } = trio;
    seam.break();
    // They outlive the agent, and would never be started again.
    diskProcessesOf(cloud.world, victim.node).kill();
    for (const event of events) {
      cloud.world.tell('event', event);
      await trio.events[event]();
      await trio.untilAllRun();
    }
    if (restarts) {
      victim.killAgent();
      await cloud.sleep(20 * secondMs);
      await trio.untilAllRun();
    }
    seam.repair();
    // What an agent finds only as it starts needs another start. All else must pass by itself.
    if (restarts) victim.killAgent();
    await cloud.site.untilGreen();
    await trio.untilAllRun();
  };
  return { violation: await simulate(direct, seed, options), wasAwaited: seam.wasAwaited };
};
