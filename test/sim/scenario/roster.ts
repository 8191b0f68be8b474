/**
 * The roster's voters in unequal zones. Hosts join, leave, change zone and crash, whole zones go down, and the cluster
 * is upgraded meanwhile. No two hosts ever hold different steps of one version, and no voter resigns before the upgrade.
 * Once all is mended, the votes are spread. With three zones or more, a host can then join while any one zone is down.
 */
import { createPrivateKey } from 'node:crypto';
import { featureLevels } from '../../../agent/membership/features.ts';
import { formatsAt } from '../../../agent/membership/formats.ts';
import { hostKeyFrom } from '../../../agent/peer/host-key.ts';
import { forcedSilenceMs } from '../../../agent/peer/limits.ts';
import { emptyRoster, signStep } from '../../../agent/peer/roster/roster-chain.ts';
import { baseOf, writeRoster } from '../../../agent/peer/roster/roster-file.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { until } from '../cluster.ts';
import { faultKinds, nemesis } from '../nemesis.ts';
import { fairWeather, network } from '../network.ts';
import { node } from '../node.ts';
import { rosterHost } from '../program/roster-host.ts';
import type { Scenario } from '../scenario.ts';
import { openZones } from '../zones.ts';

const busyMs = 2 * minuteMs;
const settleMs = 3 * minuteMs;
const clusterId = 'cluster';
const storm = { ...fairWeather, lossRate: 0.2, delayMaxMs: 100 };
const pkcs8Head = Buffer.from('302e020100300506032b657004220420', 'hex');

const drawKey = (random) => {
  const key = Buffer.concat([pkcs8Head, Uint8Array.from({ length: 32 }, () => random.int(256))]);
  return hostKeyFrom(createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
};

/** As the transport has it: a host is gone after 20 seconds without a connection. */
const watchLinks = (world, net, nodes) => {
  const heardMs = new Map();
  const isLinked = (from, to) =>
    nodes.some(({ id, program, paused }) => id === to && program && !paused) &&
    !net.isCut(from, to) &&
    !net.isCut(to, from);
  const look = () => {
    for (const from of nodes)
      for (const { id } of nodes)
        if (!from.program || isLinked(from.id, id)) heardMs.set(`${from.id} ${id}`, world.nowMs());
    world.after(secondMs, look);
  };
  look();
  return (from) => async (to) =>
    !isLinked(from, to) && world.nowMs() - (heardMs.get(`${from} ${to}`) ?? 0) >= forcedSilenceMs;
};

const openCluster = (world, keys) => {
  const { random } = world;
  const net = network(world, fairWeather);
  const [nodes, stored, chain] = [[], new Map(), new Map()];
  const zones = openZones(nodes, random.fork());
  const isGoneFor = watchLinks(world, net, nodes);
  const upgradeMs = random.pick([0, random.between(0, busyMs)]);
  const learned = (steps) => {
    for (const { version, signature, change } of steps) {
      if ((chain.get(version) ?? signature) !== signature) world.fail(new Error(`fork at step ${version}`));
      if (change.kind === 'resign' && world.nowMs() < upgradeMs) world.fail(new Error('resigned too early'));
      if (!chain.has(version)) world.tell('step', version, JSON.stringify(change));
      chain.set(version, signature);
    }
  };
  const start = async (key, base, steps) => {
    const id = key.hostId;
    const files = { write: async (_path, content) => stored.set(id, Buffer.from(content)) };
    await writeRoster('/', { host: id, base, steps, vote: null }, files);
    const raisedMs = upgradeMs + random.between(0, 5 * secondMs);
    const formats = formatsAt(() => featureLevels.spreadVoters - Number(world.nowMs() < raisedMs));
    const everyone = keys.map(({ hostId }) => hostId);
    const given = { everyone, key, clusterId, stored, formats, learned, isGone: isGoneFor(id) };
    const each = node({ world, network: net }, id, (host) =>
      rosterHost(host, { ...given, zone: zones.of(id) }),
    );
    nodes.push(each);
    each.start();
  };
  /** Asks one host after the other until one has done it. Returns that host's roster. */
  const change = async (work, withinMs, except = undefined) => {
    for (const endMs = world.nowMs() + withinMs; world.nowMs() < endMs;) {
      const roster = random.pick(nodes.filter(({ id }) => id !== except)).program?.roster;
      let outcome = roster ? undefined : 'failed';
      world.wake();
      if (roster)
        work(roster).then(
          () => (outcome = 'done'),
          () => (outcome = 'failed'),
        );
      await world.run(world.nowMs() + 11 * secondMs, () => outcome !== undefined);
      if (outcome === 'done') return roster;
      await world.run(world.nowMs() + 300);
    }
    return undefined;
  };
  return { net, nodes, zones, chain, start, change };
};

const run = async (world) => {
  const { random } = world;
  const [founder, ...others] = Array.from({ length: 4 + random.int(7) }, () => drawKey(random));
  const { net, nodes, zones, chain, start, change } = openCluster(world, [founder, ...others]);
  const done = (violation = undefined) => ({ operations: chain.size, ...(violation && { violation }) });
  const add = ({ hostId }, withinMs) => change((roster) => roster.add(hostId, hostId.slice(-8)), withinMs);
  const first = { kind: 'add', hostId: founder.hostId, name: 'founder', expiresAtMs: null };
  await start(founder, emptyRoster, [
    signStep(founder, clusterId, { version: 1, previous: null, forced: false, atMs: 0, change: first }),
  ]);

  const faults = nemesis(
    { world, network: net, nodes },
    {
      kinds: random.sample(faultKinds, random.int(3)),
      harms: zones.harms,
      everyMs: random.between(10, 30) * secondMs,
      lastMs: [secondMs, 25 * secondMs],
      storm,
    },
  );
  world.after(busyMs, faults.heal);
  for (const key of others) {
    const tale = (await add(key, busyMs + settleMs))?.tale();
    if (!tale) return done('a host cannot join');
    await start(key, baseOf(tale), tale.steps);
    await world.run(world.nowMs() + random.between(0, 10 * secondMs));
  }
  await world.run(Math.max(world.nowMs(), busyMs) + 5 * secondMs);

  const unspread = () =>
    nodes.flatMap(({ id, program: { roster } }) => {
      const isCurrent = roster?.position().version === Math.max(...chain.keys());
      return isCurrent ? (zones.faultOf(roster.voters()) ?? []) : `${id} is behind`;
    });
  if (random.chance(0.5)) {
    const leaver = random.pick(nodes);
    if (!(await change((roster) => roster.remove(leaver.id), settleMs, leaver.id)))
      return done('a host cannot be removed');
    leaver.crash();
    nodes.splice(nodes.indexOf(leaver), 1);
  }
  // A move within a zone passes through six voters, so the votes must first have come to rest.
  await world.run(world.nowMs() + minuteMs);
  const [fault] = await until(world, settleMs, unspread);
  if (fault || zones.byZone().length < 3) return done(fault);
  for (const victim of random.pick(zones.byZone())) victim.crash();
  return done((await add(drawKey(random), minuteMs)) ? undefined : 'no host can join while one zone is down');
};

export const rosterScenario = (): Scenario => ({ name: 'roster', run });
