/** The laws True status and True green: what is reported of servers and of the cluster is what their users meet. */
import { secondMs } from '../../../../proto/units.ts';
import { untilIn } from '../../until.ts';
import { check } from '../cloud.ts';
import { admin, isOk, isRefused } from '../site.ts';
import { compute, read } from '../tenants.ts';
import { newContent, putObject } from '../workload/objects.ts';

/** A watcher's longest wait is 70 s, and the server must then start. */
export const failoverMs = 100 * secondMs;
const lookEveryMs = 10 * secondMs;

const silentMs = ({ records, world }, id) => world.nowMs() - (records.diskOf(id).wroteAtMs ?? 0);
const serversOf = (cloud) => cloud.tenants.flatMap(({ servers }) => [...servers]);
const show = async (cloud, id, box?) =>
  (await cloud.site.call(admin, 'GET', `${compute}/servers/${id}`, undefined, { box })).json?.server;
const isActive = (shown) => shown?.status === 'ACTIVE' && !shown['OS-EXT-STS:task_state'];
const hostOf = (shown) => shown['OS-EXT-SRV-ATTR:host'];

const isNamed = ({ details }, shown) =>
  details.some(({ subject, text }) =>
    [shown.id, shown.name, hostOf(shown)].some((name) => subject.name === name || text.includes(name)),
  );

/** An `ACTIVE` server writes within the failover bound, or a finding names it or its host. The time starts again with each fault. */
export const watchStatus = async (cloud) => {
  const activeSince = new Map();
  for (const { world } = cloud; ; await cloud.sleep(lookEveryMs))
    for (const { id } of serversOf(cloud)) {
      const isSilent = silentMs(cloud, id) > lookEveryMs && !cloud.areGuestsIdle;
      const shown = isSilent && cloud.faults.size <= 1 && (await show(cloud, id));
      const state =
        isActive(shown) && `${cloud.era} ${cloud.boots.get(id)} ${hostOf(shown)} ${cloud.faultsChangedMs}`;
      if (!state || activeSince.get(id)?.state !== state) activeSince.set(id, { state, atMs: world.nowMs() });
      if (world.nowMs() - activeSince.get(id).atMs < failoverMs) continue;
      const health = await cloud.site.health();
      const isExcused =
        !health ||
        isNamed(health, shown) ||
        silentMs(cloud, id) < failoverMs ||
        [...cloud.faults].some(({ isEverywhere }) => isEverywhere);
      check(
        isExcused,
        'True status',
        `server ${id} is ACTIVE on ${hostOf(shown)} and has not written for ${Math.round(silentMs(cloud, id) / secondMs)} s. Health says ${JSON.stringify(health?.findings)}`,
      );
    }
};

/** A host pings each of up to six others in turn, every 5 s, and reports one after 15 s. */
export const linkNamedMs = 60 * secondMs;

/** A link that stays bad while nothing else is wrong is named by both ends, and neither is called dead. */
export const watchLinks = async (cloud) => {
  for (const { world } = cloud; ; await cloud.sleep(lookEveryMs)) {
    const [fault] = cloud.faults;
    if (cloud.faults.size !== 1 || fault.kind !== 'bad link' || !cloud.site.boxes.includes(fault.box))
      continue;
    const { site, network, faultsChangedMs } = cloud;
    const ends = site.boxes.filter((box) =>
      site.boxes.some(({ place }) => network.isCut(box.place, place) || network.isCut(place, box.place)),
    );
    const third = site.boxes.find((box) => !ends.includes(box));
    const agents = site.boxes.map(({ agent }) => agent);
    // An operator's restart begins the time again.
    if (!fault.agents || agents.some((agent, at) => !agent || agent !== fault.agents[at]))
      Object.assign(fault, { agents, steadyMs: world.nowMs() });
    if (
      ends.length !== 2 ||
      !third ||
      world.nowMs() - Math.max(fault.steadyMs, faultsChangedMs) < linkNamedMs
    )
      continue;
    const health = await site.health(third);
    if (
      !health ||
      cloud.faultsChangedMs !== faultsChangedMs ||
      !site.boxes.every(({ agent }, at) => agent === agents[at])
    )
      continue;
    const about = (code) => health.details.filter((found) => found.code === code);
    check(
      about('LINK_BROKEN').some(({ text }) => ends.every(({ name }) => text.includes(name))) &&
        !about('HOST_DEAD').some(({ subject }) => ends.some(({ name }) => name === subject.name)),
      'True status',
      `the link of ${ends.map(({ name }) => name).join(' and ')} is bad, and health says ${JSON.stringify(health.findings)}`,
    );
    world.tell('the bad link is named');
  }
};

/** Resolves with the ids of the `ACTIVE` servers, once each has written. */
export const untilServersWrite = async (cloud) => {
  const [sinceMs, ids] = [cloud.world.nowMs(), []];
  for (const { id } of serversOf(cloud)) {
    const hasWritten = () => cloud.records.diskOf(id).wroteAtMs > sinceMs;
    const look = async (saw) => {
      const shown = (await read(cloud, admin, `${compute}/servers/${id}`))?.server;
      saw(shown && hostOf(shown));
      return hasWritten() || !isActive(shown);
    };
    await cloud.until(`a write of server ${id}`, look, { law: 'True status', withinMs: failoverMs });
    if (hasWritten()) ids.push(id);
  }
  return ids;
};

/** Health was green when `fault` began on `victim`. So the others take writes, and all servers write again. */
export const checkSurvival = async (cloud, random, victim, fault, ids) => {
  const { world, site } = cloud;
  const [tenant] = cloud.tenants;
  const [key] = tenant.bucket.keys;
  const startMs = world.nowMs();
  const putThrough = (box) =>
    putObject(tenant, key, newContent(tenant, random), (...call) =>
      site.call(tenant.caller, call[0], call[1], call[2], { box }),
    );
  // A guest may write for some seconds more, until its permit ends.
  await cloud.sleep(20 * secondMs);
  const stoppedMs = world.nowMs();
  const other = random.pick(site.boxes.filter((box) => box !== victim));
  for (let hasPut = false; ; await cloud.sleep(2 * secondMs)) {
    hasPut ||= await putThrough(other);
    const silent = ids.filter((id) => cloud.records.diskOf(id).wroteAtMs < stoppedMs);
    if (hasPut && silent.length === 0) break;
    const shown = silent[0] && (await show(cloud, silent[0], other));
    const what = hasPut
      ? `server ${silent[0]} does not write, and is ${shown?.status} on ${shown && hostOf(shown)}`
      : `${other.name} takes no upload`;
    check(
      world.nowMs() - startMs < failoverMs + 20 * secondMs,
      'True green',
      `health was green, but after "${fault}" ${what}`,
    );
  }
};

/** A host that says that it is ready takes an upload. */
export const checkReadiness = async (cloud, random, box) => {
  const [tenant] = cloud.tenants;
  const call = (method, path, body?) => cloud.site.call(tenant.caller, method, path, body, { box });
  const isReady = async () =>
    isOk(await cloud.site.call({ isAnonymous: true }, 'GET', '/cluster/v1/ready', undefined, { box }));
  for (const endMs = cloud.world.nowMs() + 40 * secondMs; await isReady();) {
    if (await putObject(tenant, tenant.bucket.keys[0], tenant.newName().padEnd(100_000), call)) return;
    check(
      cloud.world.nowMs() < endMs || !(await isReady()),
      'True success',
      `${box.name} says that it is ready, and takes no upload`,
    );
    await cloud.sleep(random.between(4, 8) * secondMs);
  }
};

/** Health was green when the disk of `box` failed. It answers an upload, and its operator can take it out. */
export const checkSickHost = async (cloud, random, box) => {
  const {
    site,
    tenants: [tenant],
  } = cloud;
  const other = random.pick(site.boxes.filter((each) => each !== box));
  const call = async (method, path, body?) => {
    const answer = await site.call(tenant.caller, method, path, body, { box });
    check(answer.status !== 0, 'True success', `${box.name} does not answer ${method} ${path}`);
    return answer;
  };
  await putObject(tenant, tenant.bucket.keys[0], tenant.newName().padEnd(100_000), call);
  const set = (maintenance) => site.operate('PATCH', `/hosts/${box.name}`, { maintenance }, { box: other });
  const answer = await set(true);
  check(
    !/to repair|to copy|synchronized/.test(answer.text),
    'True status',
    `a sick host must stay: ${answer.text}`,
  );
  const hasLetGo = async (saw) => {
    const { json, text } = await site.operate('GET', `/hosts/${box.name}/moves`, undefined, { box: other });
    saw(text);
    return !json?.moves?.servers.some(({ reason }) => /leaving it/.test(reason));
  };
  if (isOk(answer))
    await untilIn(
      cloud.world,
      `True status: the maintenance of ${box.name} waits for servers that have left`,
      hasLetGo,
      { withinMs: linkNamedMs, everyMs: secondMs },
    );
  if (!isRefused(answer))
    await cloud.until(`the end of the maintenance of ${box.name}`, async () => isOk(await set(false)));
};

/** `box` has just begun to lose large packets. Health names its link, it is not called dead, and it steps aside. */
export const checkSmallMtu = async (cloud, random, box) => {
  const { site } = cloud;
  const other = random.pick(site.boxes.filter((each) => each !== box));
  const sinceMs = other.runtime.clock.wallMs();
  const look = async (saw) => {
    const { details = [], findings } = (await site.health(other)) ?? {};
    const about = (code) => details.filter((found) => found.code === code && found.text.includes(box.name));
    check(about('HOST_DEAD').length === 0, 'True status', `${box.name} is heard, and is called dead`);
    const ready = await site.call({ isAnonymous: true }, 'GET', '/cluster/v1/ready', undefined, { box });
    saw([findings, ready.text]);
    return about('LINK_DROPS_LARGE_PACKETS').length > 0 && ready.text.includes('large packets');
  };
  await untilIn(cloud.world, `True status: the link of ${box.name} is not named`, look, {
    withinMs: linkNamedMs,
    everyMs: secondMs,
  });
  const told = (path) => site.call(admin, 'GET', path, undefined, { box: other });
  const { events } = (await told('/cluster/v1/events?limit=20')).json;
  const saysDead = ({ target, detail }) =>
    target === box.hostId && detail?.state === 'dead' && Date.parse(detail.seenAt) > sinceMs;
  const { text } = await told('/metrics');
  check(
    !events.some(saysDead) && text.includes('shoal_hosts{state="dead"} 0'),
    'True status',
    `${box.name} is heard, and an event or a metric calls it dead`,
  );
};
