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
import { buildCluster, type Cluster, harms, peopleHarms, rowHarms, until } from '../cluster.ts';
import { chunksOn } from '../data-directory.ts';
import { faultKinds, type Harm, nemesis } from '../nemesis.ts';
import { fairWeather } from '../network.ts';
import { soundParts } from '../program/cluster-host.ts';
import { type DiskBug, type DiskService, logFolder, openDiskService } from '../program/disk-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 15 * secondMs;
const settleMs = 5 * minuteMs;
const storm = { ...fairWeather, lossRate: 0.2, duplicateRate: 0.1, delayMaxMs: 100 };
const diskId = 'disk';

/** Counts power cuts, and can end an agent without one. */
const watchPower = ({ nodes }: Cluster) => {
  const cuts = new Map<HostId, number>();
  let isAgentOnly = false;
  for (const { id, disk } of nodes) {
    const { crash } = disk;
    disk.crash = () => {
      if (isAgentOnly) return;
      cuts.set(id, (cuts.get(id) ?? 0) + 1);
      crash();
    };
  }
  const killAgent = (victim: Cluster['nodes'][number]): void => {
    isAgentOnly = true;
    victim.crash();
    isAgentOnly = false;
  };
  /** A power cut also hits a host whose agent is down. */
  const cutPower = ({ id }: Cluster['nodes'][number]): void => void cuts.set(id, (cuts.get(id) ?? 0) + 1);
  return { cuts, killAgent, cutPower };
};

/** A log has three copies, so a run loses at most one of them for good. */
const diskHarms = (
  cluster: Cluster,
  power: ReturnType<typeof watchPower>,
  loss: { isSpent: boolean },
): Record<string, Harm> => {
  const { world, nodes } = cluster;
  const random = world.random.fork();
  const once =
    (harm: Harm): Harm =>
    () => {
      const done = loss.isSpent ? undefined : harm();
      loss.isSpent ||= done !== undefined;
      return done;
    };
  const people = peopleHarms(cluster, random);
  return {
    ...harms(cluster),
    ...people,
    // A layout with two replicas, one of them on the removed host, has no quorum until an operator uses force.
    replicas: () => (world.faults.has('removed host') ? undefined : people.replicas?.()),
    ...rowHarms(cluster, random),
    'killed agent'() {
      const victim = random.pick(nodes);
      power.killAgent(victim);
      return { what: `killed agent of ${victim.id}`, mend: () => victim.start() };
    },
    'lost disk': once(() => {
      const victim = random.pick(nodes);
      if (!cluster.wipe(victim)) return undefined;
      power.cutPower(victim);
      return { what: `lost disk of ${victim.id}`, mend: () => victim.start() };
    }),
    removal: once(() => (cluster.remove() ? { what: 'a host is removed', mend() {} } : undefined)),
    'rotten log': once(() => {
      const logs = nodes.flatMap(({ id, disk }) =>
        disk.names().flatMap((name) => {
          const bytes = name.startsWith(logFolder) ? disk.durable(name) : undefined;
          return bytes?.length && bytes.length === disk.read(name)?.length ? [{ id, disk, name, bytes }] : [];
        }),
      );
      const log = logs.length > 0 ? random.pick(logs) : undefined;
      if (!log || logs.filter(({ bytes }) => Buffer.compare(bytes, log.bytes) === 0).length < 3)
        return undefined;
      log.disk.rot(log.name, random.int(8 * log.bytes.length));
      return { what: `bit rot in a log on ${log.id}`, mend() {} };
    }),
  };
};

const run = async (world: World, plantBug: DiskBug): Promise<Outcome> => {
  const { random } = world;
  const ids = Array.from({ length: random.pick([1, 2, 3, 3, 3, 3, 4, 4, 5]) }, (_, index) => hostId(index));
  const services = new Map<HostId, DiskService>();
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
      services.set(host.id, await openDiskService(host, core, plantBug));
    },
  });
  const { nodes } = cluster;
  const unsettled = (): string[] =>
    nodes.flatMap(({ id, program }) => {
      const layout = program?.calls?.ring.describe();
      return layout?.settled && layout.members.length === nodes.length ? [] : `${id} has not settled`;
    });
  for (const some of [ids.slice(0, 1), ids.slice(1)]) {
    for (const id of some) cluster.join(id);
    const left = await until(world, settleMs, unsettled);
    if (left.length > 0) return { operations: 0, violation: left.join('; ') };
  }

  const power = watchPower(cluster);
  const loss = { isSpent: false };
  const machines: Machines = {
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
    throw new Error([`${what} did not finish`, ...problems, ...unsettled()].join('; '));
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
  faults.heal();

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
