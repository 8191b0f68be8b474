/** Every fault of a whole cluster, and those that only matter to replicated disks. */
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import { type Cluster, harms, peopleHarms, rowHarms } from './cluster.ts';
import type { Harm } from './nemesis.ts';
import { logFolder, logIn } from './program/disk-host.ts';
import { diskProcessesOf } from './program/disk-processes.ts';

/** Counts power cuts, and can end an agent and its disk processes without one. */
export const watchPower = ({ nodes }: Cluster) => {
  const cuts = new Map<HostId, number>();
  let isAgentOnly = false;
  for (const { id, disk } of nodes) {
    const { crash } = disk;
    disk.crash = (losesAll) => {
      if (isAgentOnly) return;
      cuts.set(id, (cuts.get(id) ?? 0) + 1);
      crash(losesAll);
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
export const diskHarms = (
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
  const onProcesses =
    (what: string, harm): Harm =>
    () => {
      const victim = random.pick(nodes);
      const mend = harm(diskProcessesOf(world, victim), victim);
      // Some last until other hosts have given up on it.
      const extraMs = random.pick([0, 0, 4 * secondMs]);
      return { what: `${what} of ${victim.id}`, mend: () => mend && world.after(extraMs, mend) };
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
    'killed agent alone': onProcesses('killed the agent alone', (processes, victim) => {
      processes.killAgent();
      return () => victim.start();
    }),
    'stopped agent alone': onProcesses('stopped the agent alone', (processes) => processes.stopAgent()),
    'killed disk process': onProcesses('killed the disk processes', (processes) => processes.kill()),
    'stopped disk process': onProcesses('stopped the disk processes', (processes) => processes.stop()),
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
          const isSynced = bytes && Buffer.compare(bytes, disk.read(name) ?? new Uint8Array()) === 0;
          const log = isSynced ? logIn(name, bytes) : [];
          return log.length > 0 ? [{ id, disk, name, bytes: log, size: bytes.length }] : [];
        }),
      );
      const log = logs.length > 0 ? random.pick(logs) : undefined;
      if (!log || logs.filter(({ bytes }) => Buffer.compare(bytes, log.bytes) === 0).length < 3)
        return undefined;
      log.disk.rot(log.name, random.int(8 * log.size));
      return { what: `bit rot in a log on ${log.id}`, mend() {} };
    }),
  };
};
