/**
 * Three servers migrate, are evacuated and fail over on 3 to 5 whole agents, under the faults of `cloud`. No server ever runs
 * twice or from outdated memory, and none loses a flushed write. After healing each runs on one host, with its port and its
 * disk, and has left nothing behind. Then one host loses power for good, or its agent restarts as planned. In a third of the
 * seeds the operator changes the lease all along, and in the end an outage that is shorter than the lease disturbs no guest.
 * In some others the agent stays stopped, and its long lease is waited out only once, whatever happens to the watchers.
 */
import { expiryOf, parkedLeaseMs } from '../../../agent/compute/lease/lease.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Scenario } from '../scenario.ts';
import { untilIn } from '../until.ts';
import { type Cloud, check, runCloud } from '../whole/cloud.ts';
import { harm, startFaults } from '../whole/faults.ts';
import { openLateRenewal } from '../whole/late-renewal.ts';
import { claimCount } from '../whole/laws/claims.ts';
import { watchMemory } from '../whole/laws/once.ts';
import { untilServersWrite } from '../whole/laws/status.ts';
import { buildSite } from '../whole/prepare.ts';
import { admin, isOk } from '../whole/site.ts';
import { addTenants, compute, must, network, read } from '../whole/tenants.ts';
import { createServer, hostOf } from '../whole/workload/servers.ts';
import { work } from '../whole/workload/workers.ts';

/** From the end of the watcher's wait, if nothing else is wrong. */
const takeOverMs = 25 * secondMs;
const leaseChoices = [15, 30, 100, 240];
const live = { 'os-migrateLive': { host: null, block_migration: 'auto' } };
const hardReboot = { reboot: { type: 'HARD' } };

const actOn = (cloud: Cloud, id: string, body: object) =>
  cloud.site.call(admin, 'POST', `${compute}/servers/${id}/action`, body);

const createServers = async (cloud: Cloud, random): Promise<string[]> => {
  Object.assign(cloud, await addTenants(cloud));
  const [tenant] = cloud.tenants;
  const made = await must(cloud, 'POST', `${network}/networks`, { network: { project_id: tenant.id } });
  const subnet = { network_id: made.network.id, project_id: tenant.id, ip_version: 4, cidr: '10.1.0.0/24' };
  await must(cloud, 'POST', `${network}/subnets`, { subnet });
  tenant.networks.add({ id: made.network.id, isReady: true });
  for (let count = 0; count < 3; count++)
    check(await createServer({ cloud, tenant, random }), 'True green', 'a server does not start');
  return untilServersWrite(cloud);
};

const move = async ({ cloud, random }, id: string) => {
  const path = `${compute}/servers/${id}`;
  const { status } = (await cloud.site.call(admin, 'GET', path)).json?.server ?? {};
  if (status === 'MIGRATING') {
    const [running] = (await cloud.site.call(admin, 'GET', `${path}/migrations`)).json?.migrations ?? [];
    if (!running || !random.chance(0.3)) return false;
    return isOk(await cloud.site.call(admin, 'DELETE', `${path}/migrations/${running.id}`)) && 'cancel';
  }
  const body = random.pick(
    status === 'VERIFY_RESIZE'
      ? [{ confirmResize: null }, { revertResize: null }]
      : [live, live, live, { migrate: null }, { evacuate: {} }, hardReboot],
  );
  return isOk(await actOn(cloud, id, body)) && Object.keys(body)[0];
};

/** Confirms a cold move that waits for it. A server that a sick host could not start needs a reboot. */
const flawOf = async (cloud: Cloud, id: string) => {
  const { server } = await read(cloud, admin, `${compute}/servers/${id}`);
  const [task, host] = [server['OS-EXT-STS:task_state'], server['OS-EXT-SRV-ATTR:host']];
  if (server.status === 'VERIFY_RESIZE' && !task) await actOn(cloud, id, { confirmResize: null });
  if (server.status === 'ERROR' && !task && cloud.wasSick) await actOn(cloud, id, hardReboot);
  if (server.status !== 'ACTIVE' || task) return `it is ${server.status}, ${task}, ${server.fault?.message}`;
  if (hostOf(cloud, id)?.name !== host) return `it does not run on ${host}`;
  if (cloud.site.boxes.filter(({ machines }) => machines.has(id)).length > 1) return 'it has left a copy';
  const { ports } = await read(cloud, admin, `${network}/ports?device_id=${id}`);
  return ports.some((port) => port['binding:host_id'] !== host) && 'its port is elsewhere';
};

const setLease = async (cloud: Cloud, value: number) =>
  isOk(await cloud.site.operate('PUT', '/settings/leaseSeconds', { value }));

const loseHost = async (cloud: Cloud, victim, ids: string[], leaseSeconds: number) => {
  harm(cloud, 'power cut', victim, cloud.world.random, cloud.site);
  const failure = `True green: a server does not run after ${victim.name} has died`;
  const haveMoved = () => ids.every((id) => hostOf(cloud, id));
  const withinMs = expiryOf({ durationMs: leaseSeconds * secondMs }) + takeOverMs;
  await untilIn(cloud.world, failure, haveMoved, { withinMs, everyMs: secondMs });
};

const restartAgent = async (cloud: Cloud, box, ids: string[]) => {
  const bootsBefore = String([...cloud.boots]);
  const isUndisturbed = () =>
    ids.every((id) => hostOf(cloud, id)) && String([...cloud.boots]) === bootsBefore;
  box.isAgentHeld = true;
  await box.restartAgent();
  await cloud.sleep(40 * secondMs);
  check(isUndisturbed(), 'Kept', `a guest has stopped while the agent of ${box.name} was away`);
  box.isAgentHeld = false;
  box.powerOn();
  await cloud.sleep(5 * secondMs);
  check(isUndisturbed(), 'Kept', `the return of the agent of ${box.name} has stopped a guest`);
};

/** Cuts these hosts off from the others. Returns the way to end it. */
const split = ({ world, network, boxes }: Cloud, some) => {
  world.fault('split');
  const others = boxes.filter((box) => !some.includes(box));
  const mends = some.flatMap((a) =>
    others.flatMap((b) => [network.cut(a.place, b.place), network.cut(b.place, a.place)]),
  );
  return () => mends.map((mend) => mend());
};

const stopAgent = async (cloud: Cloud, box, ids: string[]) => {
  box.isAgentHeld = true;
  await box.restartAgent();
  const others = cloud.site.boxes.filter((other) => other !== box);
  const haveMoved = () => ids.every((id) => others.includes(hostOf(cloud, id)));
  const untilMoved = (why: string, withinMs: number) =>
    untilIn(cloud.world, `One wait: ${why} has put a failover off`, haveMoved, {
      withinMs,
      everyMs: secondMs,
    });
  return { others, untilMoved };
};

const parkedExpiryMs = expiryOf({ durationMs: parkedLeaseMs });
/** For hosts to find each other again, and for the second watcher's turn. */
const regroupMs = 45 * secondMs;

/** Halfway through the wait, no host has a quorum for a while. Only that time is lost. */
const missReads = async (cloud: Cloud, box, ids: string[]) => {
  const { others, untilMoved } = await stopAgent(cloud, box, ids);
  await cloud.sleep(parkedExpiryMs / 2);
  const mends = others.map((other) => split(cloud, [other]));
  await cloud.sleep(30 * secondMs);
  for (const mend of mends) mend();
  await untilMoved('a time without a quorum', parkedExpiryMs / 2 + regroupMs + takeOverMs);
};

/** Halfway through the wait, the watchers restart. */
const replaceWatchers = async (cloud: Cloud, box, ids: string[]) => {
  const { others, untilMoved } = await stopAgent(cloud, box, ids);
  await cloud.sleep(parkedExpiryMs / 2);
  await Promise.all(others.map((other) => other.restartAgent()));
  await untilMoved('a new watcher', parkedExpiryMs / 2 + regroupMs + takeOverMs);
};

const longWaits = { 'missed reads': missReads, 'new watchers': replaceWatchers };

/** As while spanning tree or LACP recovers: one host is cut off, or all are, for 10 s less than the lease. */
const rideOut = async (cloud: Cloud, random, ids: string[], leaseSeconds: number) => {
  const bootsBefore = String([...cloud.boots]);
  const hosts = ids.map((id) => hostOf(cloud, id));
  const cutOff = random.chance(0.5) ? cloud.site.boxes : [hosts[0]];
  const mends = cutOff.map((box) => split(cloud, [box]));
  for (let second = 0; second < leaseSeconds + 30; second++) {
    if (second === leaseSeconds - 10) for (const mend of mends) mend();
    await cloud.sleep(secondMs);
    const isUndisturbed = ids.every((id, at) => hostOf(cloud, id) === hosts[at]);
    check(
      isUndisturbed && String([...cloud.boots]) === bootsBefore,
      'Kept',
      `a guest has stopped ${second} s into an outage that a lease of ${leaseSeconds} s outlasts`,
    );
  }
  await untilServersWrite(cloud);
};

/** What happens to the host of the first server as the moves begin. */
const openings = ['late renewal', 'long isolation', 'split', 'nothing'] as const;

export interface FailoverFocus {
  readonly opening?: (typeof openings)[number];
  /** No random fault, and so few moves that the opening meets a server at rest. */
  readonly isCalm?: boolean;
  readonly longWait?: keyof typeof longWaits;
}

export const failoverScenario = (plant = (_cloud: Cloud) => {}, focus: FailoverFocus = {}): Scenario => ({
  name: 'failover',
  eventsMax: 20_000_000,
  run: (world) =>
    runCloud(world, async (cloud) => {
      const random = world.random.fork();
      const { opening = openings[world.seed % openings.length], isCalm = false } = focus;
      watchMemory(cloud);
      const renewLate = openLateRenewal(cloud);
      plant(cloud);
      const shapes = Array.from({ length: isCalm ? 3 : random.pick([3, 3, 4, 4, 5]) }, () => ({}));
      const site = await buildSite(cloud, 'a', shapes);
      cloud.site = site;
      const ids = await createServers(cloud, random);

      const first = hostOf(cloud, ids[0]);
      if (opening === 'late renewal') renewLate(first);
      if (opening === 'long isolation') {
        // The host that returns then renews its lease before it has stopped the guests that it lost.
        first.ailments.stepDelayMs = 4 * secondMs;
        world.after(45 * secondMs, harm(cloud, 'isolation', first, random, site));
      }
      if (opening === 'split') world.after(45 * secondMs, split(cloud, [first, random.pick(site.boxes)]));
      const everyMs = random.between(4, 20) * secondMs;
      const endFaults = startFaults(cloud, () => [site], { everyMs, allows: () => !isCalm });
      const endMs = world.nowMs() + 80 * secondMs;
      const changesLease = !isCalm && world.seed % 3 === 0;
      const actions = {
        move: [3, (turn) => move(turn, turn.random.pick(ids))],
        ...(changesLease && {
          'change the lease': [1, (turn) => setLease(cloud, turn.random.pick(leaseChoices))],
        }),
      };
      const restMs = (isCalm ? 10 : random.pick([0.5, 3, 20])) * secondMs;
      const working = cloud.spawn(work(cloud, actions, { restMs, isOver: () => world.nowMs() > endMs }));
      await cloud.sleep(endMs - world.nowMs());
      endFaults();
      first.ailments.stepDelayMs = 0;
      await working;

      const leaseSeconds = changesLease ? random.pick(leaseChoices.slice(0, 3)) : 15;
      const isSettled = async (saw) => {
        const flaws = await Promise.all(ids.map((id) => flawOf(cloud, id)));
        if ((await claimCount(cloud)) !== ids.length) flaws.push('a server has left a claim');
        saw(flaws);
        return !flaws.some(Boolean);
      };
      // A migration whose target is silent is given up after two minutes.
      const untilSettled = () =>
        cloud.until('the end of all moves', isSettled, {
          law: 'True status',
          withinMs: (changesLease ? 10 : 5) * minuteMs,
        });
      await untilSettled();
      await site.untilGreen();
      await untilSettled();
      if (changesLease) {
        check(await setLease(cloud, leaseSeconds), 'True green', 'a green cluster refuses a lease');
        await cloud.sleep(5 * secondMs);
        await rideOut(cloud, random, ids, leaseSeconds);
        await site.untilGreen();
      }
      // Neither remainder is of a seed that changes the lease.
      const { longWait = { 5: 'missed reads', 10: 'new watchers' }[world.seed % 15] } = focus;
      const end = longWaits[longWait] ?? (random.chance(0.7) ? loseHost : restartAgent);
      await end(cloud, hostOf(cloud, ids[0]), ids, leaseSeconds);
      const sinceMs = world.nowMs();
      const doWrite = () => ids.every((id) => cloud.records.diskOf(id).wroteAtMs > sinceMs);
      await untilIn(world, 'True status: a server runs, and cannot write', doWrite, { withinMs: minuteMs });
    }),
});
