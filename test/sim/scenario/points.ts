/** Restore points, reverts and backups of a server with two disks, under the faults of the scenario `disks`. */
import { secondMs } from '../../../proto/units.ts';
import { openGuests } from '../client/guests.ts';
import { openTimeline } from '../client/timeline.ts';
import { openDiskCluster } from '../disk-cluster.ts';
import type { DiskBug } from '../program/disk-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 25 * secondMs;

const run = async (world: World, plantBug: DiskBug): Promise<Outcome> => {
  const { nodes, machines, steps, finish, startFaults, leftovers } = await openDiskCluster(world, plantBug);
  const guests = openGuests(world, machines, '');
  const random = world.random.fork();
  // On a quick network the guest would hardly ever write between the cuts of two disks.
  const endDelays = steps.intercept(
    { kind: (kind) => kind === 'hold' || kind === 'cut' },
    async (proceed) => {
      if (random.chance(0.2)) await guests.sleep(random.exponential(400));
      return proceed();
    },
  );
  const heal = startFaults();
  const endMs = world.nowMs() + busyMs;
  const timeline = openTimeline(world, nodes, machines, guests, () => world.nowMs() > endMs);
  const ended = timeline.run();
  ended.catch(world.fail);
  await world.run(endMs + 1);
  heal();
  endDelays();
  await finish('the timeline', ended);
  return { ...timeline.counts, ...(await leftovers()) };
};

export const pointsScenario = (plantBug: DiskBug = (world) => world): Scenario => ({
  name: 'points',
  run: (world) => run(world, plantBug),
});
