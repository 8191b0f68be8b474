/** Restore points, reverts and backups of a server with two disks, under the faults of the scenario `disks`. */
import { holdMs } from '../../../agent/disk/limits.ts';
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
  const delay = (kind: string, chance: number): (() => void) =>
    steps.intercept({ kind }, async (proceed) => {
      if (random.chance(chance)) await guests.sleep(random.between(0, 3 * holdMs));
      return proceed();
    });
  const delays = [delay('hold', 0.05), delay('cut', 0.25)];
  const heal = startFaults();
  const endMs = world.nowMs() + busyMs;
  const timeline = openTimeline(world, nodes, machines, guests, () => world.nowMs() > endMs);
  const ended = timeline.run();
  ended.catch(world.fail);
  await world.run(endMs + 1);
  heal();
  for (const end of delays) end();
  await finish('the timeline', ended);
  return { ...timeline.counts, ...(await leftovers()) };
};

export const pointsScenario = (plantBug: DiskBug = (world) => world): Scenario => ({
  name: 'points',
  run: (world) => run(world, plantBug),
});
