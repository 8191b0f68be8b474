/**
 * Servers migrate, drain and fail over while hosts lose power, agents die or stall, and links break. No server ever
 * runs twice or from outdated memory, and after healing each runs on one host, with its port and its disk, and has
 * left nothing behind. Then one host loses power for good, or its agent restarts as planned.
 */

import { openClaims } from '../../../agent/compute/host/claims.ts';
import { indexPartition } from '../../../agent/compute/records.ts';
import { applyRequest } from '../../../agent/compute/server/server-state.ts';
import { memoryKeyValue } from '../../../agent/store/memory-key-value.ts';
import { ShoalError } from '../../../proto/error.ts';
import { GiB, minuteMs, secondMs } from '../../../proto/units.ts';
import { aFlavor, aServer } from '../../compute/samples.ts';
import { fakeDisks } from '../../fake/disks.ts';
import { powerOn } from '../../fake/hypervisor.ts';
import { hostId } from '../../membership/fake-network.ts';
import { client } from '../client/driver.ts';
import { harms as storageHarms, until } from '../cluster.ts';
import { faultKinds, nemesis } from '../nemesis.ts';
import { fairWeather, network } from '../network.ts';
import { node } from '../node.ts';
import { computeHost } from '../program/compute-host.ts';
import type { Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 100 * secondMs;
/** A migration whose target is silent is given up after two minutes. */
const healMs = 5 * minuteMs;
/** With a lease of 15 s, and the models' slow calls. */
const failoverMs = 45 * secondMs;
const storm = { ...fairWeather, lossRate: 0.2, duplicateRate: 0.1, delayMaxMs: 100 };
const capacity = { vcpus: 8, memoryMiB: 4 * aFlavor.memoryMiB, diskGiB: 0 };
const serverIds = [1, 2, 3].map((number) => `0${number}000000-0000-4000-a000-000000000000`);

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

const buildCloud = (world: World, plantBug) => {
  const { random } = world;
  const everyone = Array.from({ length: random.pick([3, 3, 4]) }, (_, index) => hostId(index));
  const net = network(world, fairWeather);
  const [disks, ports] = [fakeDisks(), portModel()];
  /** The memory with which each server ran last. A boot starts a new history. */
  const latest = new Map();
  const boots = new Map();
  let stamp = 0;
  const runningOn = (id) =>
    hosts.filter(({ guests, rate }) => powerOn(guests, id, world.nowMs() * rate) === 'running');
  const check = () => {
    for (const id of serverIds) {
      const [first, second] = runningOn(id);
      if (second) world.fail(new Error(`two running copies of ${id}, on ${first.id} and ${second.id}`));
      const guest = first?.guests.get(id);
      if (!guest) continue;
      if (guest.memory.startsWith('epoch')) boots.set(id, (boots.get(id) ?? 0) + 1);
      else if (guest.memory !== latest.get(id))
        world.fail(new Error(`${id} resumed from outdated memory on ${first.id}`));
      guest.memory = `state ${stamp++}`;
      latest.set(id, guest.memory);
    }
  };
  const hosts = everyone.map((id) => {
    const machine = {
      id,
      guests: new Map(),
      claims: memoryKeyValue(),
      disks: disks.onHost(id),
      life: 0,
      isDraining: false,
    };
    const rate = random.between(0.95, 1.05);
    const boot = (host) => computeHost(host, { everyone, machine, ports, capacity, check, plantBug });
    const agent = node({ world, network: net }, id, boot, { clockRate: rate });
    const cutPower = () => {
      agent.crash();
      machine.guests.permits = undefined;
      for (const guest of machine.guests.values()) guest.power = 'stopped';
    };
    return Object.assign(machine, {
      rate,
      agent,
      cutPower,
      node: Object.create(agent, { crash: { value: cutPower } }),
    });
  });
  return { world, net, hosts, disks, ports, boots, runningOn };
};

type Cloud = ReturnType<typeof buildCloud>;

/** Runs the world until `work` has ended. */
const perform = async <T>(world: World, work: () => Promise<T>): Promise<T | undefined> => {
  let outcome: { value: T } | undefined;
  work().then((value) => {
    outcome = { value };
  }, world.fail);
  await world.run(world.nowMs() + minuteMs, () => outcome !== undefined);
  return outcome?.value;
};

const createServers = ({ world, hosts }: Cloud) =>
  perform(world, async () => {
    for (const id of serverIds) {
      const { id: host, agent } = world.random.pick(hosts);
      const root = { id: `disk-${id}`, role: 'root', storage: 'replicated', origin: { kind: 'blank' } };
      const disks = [{ ...root, sizeBytes: GiB, state: 'attaching' }];
      const server = aServer({
        id,
        image: { id: 'image', name: null },
        macAddress: null,
        host,
        epoch: 1,
        taskState: 'spawning',
        disks,
      });
      await agent.program.records.index.put(indexPartition(id), id, { projectId: server.projectId });
      await agent.program.records.servers.change(server.projectId, id, () => server);
      await agent.program.records.byHost.put(host, id, { projectId: server.projectId });
      agent.program.hosts.poke(host, id);
    }
  });

const stopAsPlanned = (agent) => {
  const { program } = agent;
  return program.compute.stop().then(() => agent.program === program && agent.crash());
};

const hostHarms = ({ world, hosts }: Cloud, random) => {
  const onOne = (what, harm, mend) => () => {
    const victim = random.pick(hosts);
    harm(victim);
    return { what: `${what} ${victim.id}`, mend: () => mend(victim) };
  };
  const set = (field, value) => (victim) =>
    Object.assign(field === 'isNewer' ? victim.agent : victim, { [field]: value });
  const { 'full disk': fullDisk, 'clock jump': clockJump } = storageHarms({
    world,
    nodes: hosts.map(({ agent }) => agent),
  });
  return {
    'full disk': fullDisk,
    'clock jump': clockJump,
    'agent killed': onOne(
      'kill the agent of',
      ({ agent }) => agent.crash(),
      ({ agent }) => agent.start(),
    ),
    'planned restart': onOne(
      'stop the agent of',
      ({ agent }) => agent.program && !agent.paused && stopAsPlanned(agent),
      ({ agent }) => [agent.crash(), agent.start()],
    ),
    drain: onOne('drain', set('isDraining', true), set('isDraining', false)),
    'version skew': onOne('upgrade', set('isNewer', true), set('isNewer', false)),
  };
};

const act = async ({ world: { random } }: Cloud, { records, compute: { moves }, hosts }) => {
  const server = await records.servers.get('p1', random.pick(serverIds));
  if (server.move?.phase === 'verifying') return random.pick([moves.confirm, moves.revert])(server);
  if (server.move) return random.chance(0.3) && moves.cancel(server);
  const reboot = async () => {
    await records.servers.change('p1', server.id, (current) =>
      applyRequest(current, 'rebootHard', random.int(2 ** 30)),
    );
    hosts.poke(server.host, server.id);
  };
  return random.pick([moves.live, moves.live, moves.live, moves.cold, moves.evacuate, reboot])(server, {});
};

const notRunning = ({ runningOn }: Cloud) =>
  serverIds.filter((id) => runningOn(id).length === 0).map((id) => `${id} does not run`);

const notSettled = (cloud: Cloud) =>
  serverIds.flatMap((id) => {
    const [host] = cloud.runningOn(id);
    if (!host) return `${id} does not run`;
    const { hostId, targetHostId } = cloud.ports.bound.get(id);
    const others = cloud.hosts.filter((other) => other !== host);
    return [
      (hostId !== host.id || targetHostId) && `the port of ${id} is elsewhere`,
      !host.disks.exports().some(({ writer, state }) => writer.id === id && state === 'serving') &&
        `${id} lacks its disk`,
      others.some(({ guests, claims }) => guests.has(id) || openClaims(claims).get(id)) &&
        `${id} left a copy or a claim`,
    ].filter(Boolean);
  });

/** Confirms the cold moves that wait for it. */
const settle = async (cloud: Cloud) => {
  const { world, hosts } = cloud;
  const endMs = world.nowMs() + healMs;
  for (;;) {
    const busy = await perform(world, async () => {
      const { records, compute } = hosts[0].agent.program;
      const servers = await Promise.all(serverIds.map((id) => records.servers.get('p1', id)));
      for (const server of servers)
        if (server.move?.phase === 'verifying') await compute.moves.confirm(server).catch(() => {});
      return servers.filter(({ move, taskState, vmState }) => move || taskState || vmState !== 'active');
    });
    const wrong = [
      ...notSettled(cloud),
      ...busy.map(
        ({ id, vmState, taskState, fault }) => `${id} is ${vmState}, ${taskState}, ${fault?.message}`,
      ),
    ];
    if (wrong.length === 0 || world.nowMs() > endMs) return wrong;
    await world.run(world.nowMs() + 5 * secondMs);
  }
};

const loseOneHost = async (cloud: Cloud) => {
  const [victim] = cloud.runningOn(serverIds[0]);
  cloud.world.tell('power off for good', victim.id);
  victim.cutPower();
  return (await until(cloud.world, failoverMs, () => notRunning(cloud))).map(
    (text) => `${text} after its host died`,
  );
};

const restartOneAgent = async (cloud: Cloud) => {
  const { world, boots } = cloud;
  const [{ agent }] = cloud.runningOn(serverIds[0]);
  const before = String([...boots]);
  await perform(world, () => stopAsPlanned(agent));
  await world.run(world.nowMs() + 40 * secondMs);
  const during = notRunning(cloud);
  agent.start();
  await world.run(world.nowMs() + 5 * secondMs);
  return [
    ...during,
    ...notRunning(cloud),
    ...(String([...boots]) === before ? [] : ['a planned restart rebooted a guest']),
  ];
};

export const failoverScenario = (plantBug = (parts) => parts): Scenario => ({
  name: 'failover',
  async run(world) {
    const { random } = world;
    const cloud = buildCloud(world, plantBug);
    const nodes = cloud.hosts.map((host) => host.node);
    for (const each of nodes) each.start();
    await createServers(cloud);
    await until(world, minuteMs, () => notRunning(cloud));

    const special = hostHarms(cloud, random.fork());
    const chosen = random.sample([...faultKinds, ...Object.keys(special)], 2 + random.int(5));
    const faults = nemesis(
      { world, network: cloud.net, nodes },
      {
        kinds: faultKinds.filter((kind) => chosen.includes(kind)),
        harms: Object.fromEntries(Object.entries(special).filter(([kind]) => chosen.includes(kind))),
        everyMs: random.between(4, 20) * secondMs,
        lastMs: [50, 3 * secondMs, 20 * secondMs, 45 * secondMs],
        storm,
      },
    );
    const endMs = world.nowMs() + busyMs;
    let operations = 0;
    client(world, {
      nodes,
      isOver: () => world.nowMs() > endMs,
      meanThinkMs: random.pick([500, 3_000, 20_000]),
      act: (program) =>
        act(cloud, program).then(
          () => ++operations,
          (error) => (error instanceof ShoalError ? undefined : world.fail(error)),
        ),
    });
    await world.run(endMs);
    faults.heal();
    await world.run(endMs + 15 * secondMs);

    let wrong = await settle(cloud);
    if (wrong.length === 0) wrong = await (random.chance(0.7) ? loseOneHost : restartOneAgent)(cloud);
    return wrong.length > 0 ? { operations, violation: wrong.join('; ') } : { operations };
  },
});
