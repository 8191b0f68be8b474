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

const usualEvents = ['create', 'live migration', 'failover'];

/** The events, and then a restart of the agent if that is asked for. */
const play = async (cloud: Cloud, trio, events, restarts) => {
  // They outlive the agent, and would never be started again.
  diskProcessesOf(cloud.world, trio.victim.node).kill();
  for (const event of events) {
    cloud.world.tell('event', event);
    await trio.events[event]();
    await trio.untilAllRun();
  }
  if (!restarts) return;
  trio.victim.killAgent();
  await cloud.sleep(20 * secondMs);
  await trio.untilAllRun();
};

/** From a run without a fault, so that a new member or program needs no entry anywhere. `unused` are those that its events never call. */
export const listSeams = async (): Promise<{ used: string[]; unused: string[] }> => {
  let seams: ReturnType<typeof collectSeams>;
  const violation = await simulate(async (cloud) => {
    seams = collectSeams(cloud, victimName);
    const trio = await openTrio(cloud);
    seams.used.clear();
    await play(cloud, trio, usualEvents, true);
  });
  if (violation) throw new Error(violation);
  const { used = [], unused = [] } = Object.groupBy(seams.names, (name) =>
    seams.used.has(name) ? 'used' : 'unused',
  );
  return { used, unused };
};

/** In the end the seam is repaired. */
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
    await play(cloud, trio, events, restarts);
    seam.repair();
    // What an agent finds only as it starts needs another start. All else must pass by itself.
    if (restarts) victim.killAgent();
    await cloud.site.untilGreen();
    await trio.untilAllRun();
  };
  return {
    violation: await simulate(direct, seed, options),
    wasAwaited: seam.wasAwaited,
    wasMet: seam.wasMet,
  };
};

/** Declares one test for each seam. */
export const sweepAll = (test, seams: readonly string[]): void => {
  for (const [index, name] of seams.entries())
    test.serial(`sweep: servers run although ${name} fails or hangs on one host`, async (t) => {
      // Only the first event meets a host that does not know of its fault, so the seams begin with different ones.
      const first = index % usualEvents.length;
      const events = [...usualEvents.slice(first), ...usualEvents.slice(0, first)];
      const plan = { events, restarts: true, seed: 1 + index };
      const { violation, wasAwaited, wasMet } = await sweepSeam(name, 'fails', plan);
      t.is(violation, undefined);
      t.true(wasMet, 'no call has met the fault');
      // Otherwise the run would be the same again.
      if (wasAwaited) t.is((await sweepSeam(name, 'hangs', plan)).violation, undefined);
    });
};
