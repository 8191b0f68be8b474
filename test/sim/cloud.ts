/** A simulated cluster with Compute on every host, and the checkers that watch its guests. */
import { ShoalError } from '../../proto/error.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { aFlavor } from '../compute/samples.ts';
import { powerOn } from '../fake/hypervisor.ts';
import { hostId } from '../membership/fake-network.ts';
import { buildCluster, joinAll } from './cluster.ts';
import { watchPower } from './disk-faults.ts';
import { soundParts } from './program/cluster-host.ts';
import { openComputeService } from './program/compute-host.ts';
import { diskProcessesOf } from './program/disk-processes.ts';
import type { World } from './world.ts';

const writeEveryMs = 4 * secondMs;
const capacity = { vcpus: 8, memoryMiB: 4 * aFlavor.memoryMiB, diskGiB: 0 };
export const serverIds = [1, 2, 3].map((number) => `0${number}000000-0000-4000-a000-000000000000`);

/** One port for each server. */
const portModel = () => {
  const bound = new Map(serverIds.map((id) => [id, { hostId: null, targetHostId: null }]));
  const subnets = [{ id: 'subnet', ipVersion: 4, cidr: '10.0.0.0/24', dnsNameservers: [], hostRoutes: [] }];
  const fixed = { macAddress: 'fa:16:3e:00:00:01', network: { mtu: 1500 }, subnets, securityGroups: [] };
  return {
    bound,
    ofDevice: async (id) => [
      { ...fixed, id: 'port', fixedIps: [{ subnetId: 'subnet', address: '10.0.0.2' }], ...bound.get(id) },
    ],
    rebind: async ({ deviceId, hostId }) => void bound.set(deviceId, { hostId, targetHostId: null }),
    prepareMove: async (id, targetHostId) => void bound.set(id, { ...bound.get(id), targetHostId }),
  };
};

/** No server runs twice, or resumes from older memory than it last ran with. A lying host may spoil its own guest's. */
const memoryChecker = (world: World, runningOn) => {
  const latest = new Map();
  const boots = new Map();
  const states = new Set();
  const isSpoiled = (memory) => !states.has(memory) && world.faults.has('false content');
  const check = () => {
    for (const id of serverIds) {
      const [first, second] = runningOn(id);
      if (second) world.fail(new Error(`two running copies of ${id}, on ${first.id} and ${second.id}`));
      const guest = first?.guests.get(id);
      if (!guest) continue;
      if (guest.memory.startsWith('epoch')) boots.set(id, (boots.get(id) ?? 0) + 1);
      else if (guest.memory !== latest.get(id) && !isSpoiled(guest.memory))
        world.fail(new Error(`${id} resumed from outdated memory on ${first.id}`));
      // Twice, so that no lie turns one state into another.
      guest.memory = `state ${states.size} ${states.size}`;
      states.add(guest.memory);
      latest.set(id, guest.memory);
    }
  };
  return { check, boots };
};

/** Wherever the guest runs, it reads a counter from its disk, and writes and flushes the next one. */
const startWriting = (world: World, id: string, deviceOf) => {
  const random = world.random.fork();
  const busy = new WeakSet();
  const progress = { written: 0, flushed: 0, flushedAtMs: 0 };
  const step = async (device) => {
    const { flushed } = progress;
    const block = Buffer.from(await device.read(0, 4096));
    if (deviceOf(id) !== device) return;
    if (block.readUInt32LE() < flushed)
      world.fail(new Error(`${id} had flushed write ${flushed}, and reads ${block.readUInt32LE()}`));
    const count = ++progress.written;
    block.writeUInt32LE(count);
    await device.write(0, block);
    if (deviceOf(id) !== device) return;
    await device.flush();
    Object.assign(progress, { flushed: Math.max(progress.flushed, count), flushedAtMs: world.nowMs() });
  };
  const turn = () => {
    world.after(random.exponential(writeEveryMs), turn);
    const device = deviceOf(id);
    if (!device || busy.has(device)) return;
    busy.add(device);
    world.wake();
    step(device)
      .catch((error) => error instanceof ShoalError || world.fail(error))
      .finally(() => busy.delete(device));
  };
  turn();
  return progress;
};

export const buildCloud = async (world: World, plantBug) => {
  const ids = Array.from({ length: world.random.pick([3, 3, 4, 4, 5]) }, (_, index) => hostId(index));
  /** What outlives an agent. A removed host stays, because its guests may still run. */
  const machines = new Map(ids.map((id) => [id, { id, guests: new Map(), nowMs: () => 0 }]));
  const services = new Map();
  const ports = portModel();
  const runningOn = (id) =>
    [...machines.values()].filter(({ guests, nowMs }) => powerOn(guests, id, nowMs()) === 'running');
  const { check, boots } = memoryChecker(world, runningOn);

  const cluster = buildCluster(world, ids, {
    ...soundParts,
    announcesDrain: true,
    // These have scenarios of their own, and would take most of this one's time.
    tableSettings: {},
    chunkSettings: { ...soundParts.chunkSettings, collectEveryMs: minuteMs, orphansEveryMs: minuteMs },
    async openService(host, core) {
      const { guests } = Object.assign(machines.get(host.id), { nowMs: host.nowMs });
      services.delete(host.id);
      services.set(
        host.id,
        await openComputeService(host, core, { guests, ports, capacity, check, plantBug }),
      );
    },
  });
  await joinAll(cluster, ids);

  const power = watchPower(cluster, (id) => {
    const { guests } = machines.get(id);
    guests.permits = undefined;
    for (const guest of guests.values()) guest.power = 'stopped';
  });
  for (const node of cluster.nodes) {
    const [{ crash }, { wipe }] = [node, node.disk];
    const { guests } = Object.assign(machines.get(node.id), { node });
    // The power also fails on a host whose agent is down.
    node.crash = () => [crash(), node.disk.crash()];
    node.disk.wipe = () => [wipe(), guests.clear()];
  }

  const serviceOf = (id) => (machines.get(id).node.program?.calls ? services.get(id) : undefined);
  const deviceOf = (id) => {
    const [host] = runningOn(id);
    return host && diskProcessesOf(world, host.node).devices.get(`/machines/${id}/disk-${id}.sock`);
  };
  const writers = new Map(serverIds.map((id) => [id, startWriting(world, id, deviceOf)]));
  return {
    ...{ world, cluster, power, ports, boots, runningOn, serviceOf },
    guestsOf: (id) => machines.get(id).guests,
    notWritingSince: (sinceMs) => () =>
      serverIds.filter((id) => writers.get(id).flushedAtMs < sinceMs).map((id) => `${id} cannot write`),
  };
};

export type Cloud = Awaited<ReturnType<typeof buildCloud>>;
