/**
 * Replicated disks on whole clusters of one to five hosts, under every fault that the simulator has. Guests write,
 * flush, snapshot and clone, and are restarted on other hosts at random. No flushed write may be lost, a disk has one
 * history, and once the faults are over the disk serves again and gives all its space back when it is deleted.
 */
import type { HostId } from '../../../proto/ids.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { hostId } from '../../membership/fake-network.ts';
import { historyFaults, snapshotFaults } from '../check/disk-history.ts';
import { contentOf, diskBytes, type Machines, openGuests } from '../client/guests.ts';
import { buildCluster, joinAll, unsettled, until } from '../cluster.ts';
import { chunksOn } from '../data-directory.ts';
import { openAmbushes } from '../disk-ambushes.ts';
import { diskHarms, watchPower } from '../disk-faults.ts';
import { openDiskSteps } from '../disk-steps.ts';
import { faultKinds, nemesis } from '../nemesis.ts';
import { fairWeather } from '../network.ts';
import { prng } from '../prng.ts';
import { soundParts } from '../program/cluster-host.ts';
import { type DiskBug, type DiskService, openDiskService } from '../program/disk-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 15 * secondMs;
const settleMs = 5 * minuteMs;
const storm = { ...fairWeather, lossRate: 0.2, duplicateRate: 0.1, delayMaxMs: 100 };
const diskId = 'disk';
const ambushSalt = 0xa3b054;

const run = async (world: World, plantBug: DiskBug): Promise<Outcome> => {
  const { random } = world;
  const ids = Array.from({ length: random.pick([1, 2, 3, 3, 3, 3, 4, 4, 5]) }, (_, index) => hostId(index));
  const services = new Map<HostId, DiskService>();
  const steps = openDiskSteps();
  const wrap: DiskBug = (sound, host) => plantBug(steps.wrap(sound, host), host);
  const cluster = buildCluster(world, ids, {
    ...soundParts,
    // The defaults: these have scenarios of their own, and would take most of this one's time.
    tableSettings: {},
    chunkSettings: {
      ...soundParts.chunkSettings,
      collectEveryMs: 20 * secondMs,
      orphansEveryMs: 20 * secondMs,
    },
    async openService(host, core) {
      services.delete(host.id);
      services.set(host.id, await openDiskService(host, core, wrap));
    },
  });
  const { nodes } = cluster;
  await joinAll(cluster, ids);

  const power = watchPower(cluster);
  const loss = { isSpent: false };
  const ambushes = openAmbushes(cluster, power, steps, loss);
  const machines: Machines = {
    ...ambushes.moments,
    serviceOf: (node) =>
      nodes.find((each) => each === node)?.program?.calls ? services.get(node.id) : undefined,
    powerOf: (node) => (nodes.some((each) => each === node) ? (power.cuts.get(node.id) ?? 0) : -1),
    isDamaged: () => loss.isSpent,
    isHonest: cluster.isHonest,
  };
  const guests = openGuests(world, machines, diskId);
  const finish = async <T>(what: string, work: Promise<T>): Promise<T> => {
    let result: { value: T } | undefined;
    work.then((value) => (result = { value }), world.fail);
    await world.run(world.nowMs() + settleMs, () => result !== undefined);
    if (result) return result.value;
    const problems = nodes.flatMap((node) => machines.serviceOf(node)?.disks.problems() ?? []);
    throw new Error([`${what} did not finish`, ...problems, ...unsettled(cluster)].join('; '));
  };
  const call = async <T>(what: string, work: (service: DiskService) => Promise<T>): Promise<T> => {
    const outcome = await finish(
      what,
      guests.persist(random.pick(nodes), () => false, work),
    );
    if (!outcome || 'error' in outcome) throw new Error(`${what} failed: ${outcome?.error.message}`);
    return outcome.value;
  };
  await call('create', ({ disks }) => disks.create({ id: diskId, projectId: 'p', sizeBytes: diskBytes }));

  const special = diskHarms(cluster, power, loss);
  const chosen = [
    ...random.sample(faultKinds, 1 + random.int(3)),
    ...random.sample(Object.keys(special), 1 + random.int(5)),
  ];
  const faults = nemesis(
    { world, network: cluster.network, nodes },
    {
      kinds: faultKinds.filter((kind) => chosen.includes(kind)),
      harms: Object.fromEntries(Object.entries(special).filter(([kind]) => chosen.includes(kind))),
      everyMs: random.between(0.4, 2) * secondMs,
      lastMs: [50, secondMs, 3 * secondMs],
      storm,
    },
  );
  const aside = prng(world.seed ^ ambushSalt);
  const lurking = nemesis(
    { world, network: cluster.network, nodes },
    {
      kinds: [],
      harms: Object.fromEntries(aside.sample(Object.entries(ambushes.harms), 1 + aside.int(2))),
      ...{ everyMs: aside.pick([2, 4, 30]) * secondMs, lastMs: [0], storm, random: aside },
    },
  );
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
  for (const each of [ambushes, lurking, faults]) each.heal();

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
  const kept = await until(world, settleMs, () =>
    nodes.flatMap(({ id, disk }) =>
      chunksOn(disk.names()).length > 0 ? `${id} keeps chunks of deleted disks` : [],
    ),
  );
  return kept.length > 0 ? { operations, violation: kept.join('; ') } : { operations };
};

export const disksScenario = (plantBug: DiskBug = (world) => world): Scenario => ({
  name: 'disks',
  run: (world) => run(world, plantBug),
});
