/**
 * Replicated disks on whole clusters of one to five hosts, under every fault that the simulator has. Guests write,
 * flush, snapshot and clone, and are restarted on other hosts at random. No flushed write may be lost, a disk has one
 * history, and once the faults are over the disk serves again and gives all its space back when it is deleted.
 */
import { secondMs } from '../../../proto/units.ts';
import { historyFaults, snapshotFaults } from '../check/disk-history.ts';
import { contentOf, diskBytes, openGuests } from '../client/guests.ts';
import { openDiskCluster } from '../disk-cluster.ts';
import type { DiskBug, DiskService } from '../program/disk-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 15 * secondMs;
const diskId = 'disk';

const run = async (world: World, plantBug: DiskBug): Promise<Outcome> => {
  const { random } = world;
  const { nodes, machines, finish, startFaults, leftovers } = await openDiskCluster(world, plantBug);
  const guests = openGuests(world, machines, diskId);
  const call = async <T>(what: string, work: (service: DiskService) => Promise<T>): Promise<T> => {
    const outcome = await finish(
      what,
      guests.persist(random.pick(nodes), () => false, work),
    );
    if (!outcome || 'error' in outcome) throw new Error(`${what} failed: ${outcome?.error.message}`);
    return outcome.value;
  };
  await call('create', ({ disks }) => disks.create({ id: diskId, projectId: 'p', sizeBytes: diskBytes }));

  const heal = startFaults();
  const endMs = world.nowMs() + busyMs;
  const isOver = (): boolean => world.nowMs() > endMs;
  const meanLifeMs = random.pick([1, 3, 8]) * secondMs;
  let operations = 0;
  const bootAnother = async (): Promise<void> => {
    const epoch = guests.nextEpoch();
    world.after(random.exponential(meanLifeMs), () => isOver() || bootAnother().catch(world.fail));
    // Some start so late that their epoch is stale.
    await guests.sleep(random.chance(0.25) ? random.exponential(meanLifeMs) : 0);
    const requests = isOver() ? 0 : await guests.run(random.pick(nodes), epoch, isOver, nodes);
    operations += requests;
  };
  bootAnother().catch(world.fail);
  await world.run(endMs + 1);
  heal();

  const last = await finish(
    'the last boot',
    guests.run(random.pick(nodes), guests.nextEpoch(), (requests) => requests > 3, []),
  );
  const found = [...(last > 0 ? [] : ['the last boot was refused']), ...historyFaults(guests.boots)];
  for (const clone of [...guests.clones]) {
    const snapshot = { diskId: clone.name, snapshotId: 'last' };
    const bytes = await call(`reading ${clone.name}`, async ({ disks }) => {
      const whole = Buffer.alloc(diskBytes);
      await disks.snapshot(snapshot);
      for await (const extent of disks.read(snapshot)) whole.set(extent.bytes, extent.offset);
      await disks.deleteSnapshot(snapshot);
      return whole;
    });
    found.push(...snapshotFaults(guests.boots, clone, contentOf(bytes)));
  }
  if (found.length > 0) return { operations, violation: found.join('; ') };

  await finish('the clones', guests.clonesEnded());
  for (const name of guests.names)
    await call(`deleting ${name}`, async ({ disks }) => {
      await disks.deleteSnapshot({ diskId, snapshotId: name });
      await disks.delete(name);
    });
  return { operations, ...(await leftovers()) };
};

export const disksScenario = (plantBug: DiskBug = (world) => world): Scenario => ({
  name: 'disks',
  run: (world) => run(world, plantBug),
});
