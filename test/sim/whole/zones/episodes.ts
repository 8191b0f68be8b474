/**
 * The laws Any zone and Plain removal.
 *
 *   green -> [ another room is down, and returns -> green ] -> cut off -> destroyed -> join -> remove
 *   green -> a room and more are cut off -> they lose power -> remove, or repair a disk -> the rest return
 */
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import { unlocksWith } from '../../../fake/unlock.ts';
import { type Box, dataDirectory } from '../box.ts';
import { check } from '../cloud.ts';
import { gpusPerHost } from '../laws/devices.ts';
import { checkNamed } from '../laws/named.ts';
import { checkSurvival, untilServersWrite } from '../laws/status.ts';
import { readBack } from '../laws/tidy.ts';
import { isOk } from '../site.ts';
import { offerDevices } from '../workload/devices.ts';
import { hostOf } from '../workload/servers.ts';
import { giveUpLog } from './given-up.ts';
import { addDisks, serveInside, untilFree, uploadThrough } from './load.ts';
import { cutPower, cutUplink, destroy, drawCutMs, drawRoom, nameOf, roomOf, roomsOf } from './rooms.ts';

const law = 'Any zone';
const outside = ({ boxes }, room: Box[]): Box[] => boxes.filter((box) => !room.includes(box));
const isAboutRoom = ({ code }) => ['ZONE_NO_ROOM', 'FAILOVER_NO_ROOM'].includes(code);

/** What health has said of this room, or of a host in it. */
const warningsOf = ({ details, advice = [] }, room: Box[]) => {
  const isNamed = ({ subject, text }) =>
    text.includes(`zone ${roomOf(room[0])} `) || room.some(({ name }) => name === subject.name);
  const named = [...details, ...advice].filter(isNamed);
  return {
    mayNotFit: named.some(isAboutRoom),
    mayLock: named.some(({ code }) => code === 'ZONE_NEEDED_TO_UNLOCK'),
  };
};

/** Resolves with the first answer that is green, whichever host gives it. */
const firstGreen = async (cloud, isExcused) => {
  for (const endMs = cloud.world.nowMs() + 6 * minuteMs; ; await cloud.sleep(500)) {
    const health = await cloud.site.health();
    if (health?.details.every(isExcused)) return health;
    check(cloud.world.nowMs() < endMs, 'True green', `a room is back, and health says ${health?.findings}`);
  }
};

/** Leaves the hosts outside `room` memory for their own servers, and for one more at most. */
const fillOthers = async (cloud, random, room: Box[]) => {
  const { site } = cloud;
  // The load reports of the newest servers are still under way.
  await cloud.sleep(15 * secondMs);
  const { hosts } = (await site.operate('GET', '/hosts')).json;
  const roomy = random.chance(0.5) && random.pick(outside(site, room));
  for (const box of outside(site, room)) {
    const { memoryClaimedMiB } = hosts.find(({ name }) => name === box.name).vitals;
    await setReserve(cloud, box, 131_072 - memoryClaimedMiB - (box === roomy ? 400 : 0));
  }
};

const setReserve = async (cloud, box: Box, reservedMemoryMiB?: number) => {
  const path = `${dataDirectory}/config.json`;
  box.files.set(path, Buffer.from(JSON.stringify({ ...JSON.parse(box.files.get(path)), reservedMemoryMiB })));
  await box.restartAgent();
  await cloud.until(`the start of ${box.name}`, () => box.agent);
};

/** Takes a room down, and serves the free volumes in `room` meanwhile. So logs open without the one that is down. */
const beginOutage = async (cloud, random, room: Box[]) => {
  const { site } = cloud;
  const down = random.pick(roomsOf(site).filter(([box]) => !room.includes(box)));
  const end = cutPower(cloud, random, down);
  const endUploads = uploadThrough(cloud, random, outside(site, down));
  await cloud.sleep(random.pick([15, 35, 60]) * secondMs);
  const served = await serveInside(cloud, random, room);
  await endUploads();
  return { served, end };
};

/** Guests and callers go on inside, unless the disks are to stay idle. Then `powerOff` is called. */
const cutOff = async (cloud, random, room: Box[], powerOff) => {
  const mend = cutUplink(cloud, room);
  cloud.areGuestsIdle &&= random.chance(0.5);
  const endUploads = uploadThrough(cloud, random, room);
  await cloud.sleep(drawCutMs(random));
  const result = powerOff();
  mend();
  await endUploads();
  cloud.areGuestsIdle = false;
  return result;
};

const addHost = async (cloud, shape): Promise<Box> => {
  const box = await cloud.site
    .join(shape)
    .catch(({ message }) => check(false, law, `no host joins. ${message}`));
  if (cloud.hasDevices) await offerDevices(cloud, gpusPerHost);
  return box;
};

const remove = (cloud, { name }: Box, box: Box) =>
  cloud.site.operate('DELETE', `/hosts/${name}`, undefined, { box });

/** Resolves once the room's hosts are off the roster. */
const replace = async (cloud, random, room: Box[]) => {
  const { site } = cloud;
  await addHost(cloud, { zone: room[0].zone });
  for (const lost of room) {
    const look = async (saw) => {
      const answer = await remove(cloud, lost, random.pick(site.boxes));
      saw(answer.text);
      return isOk(answer) || answer.status === 404;
    };
    await cloud.until(`the plain removal of ${lost.name}`, look, { law, withinMs: 5 * minuteMs });
  }
};

const burn = async (cloud, random, room: Box[], isExcused, { episode, isIdle }) => {
  const { site, world } = cloud;
  if (episode === 'full') await fillOthers(cloud, random, room);
  const ids = await untilServersWrite(cloud);
  const outage = episode === 'return' && (await beginOutage(cloud, random, room));
  const served = outage ? outage.served : await serveInside(cloud, random, room);
  cloud.areGuestsIdle = isIdle;
  // An idle log is compacted after 30 s, and a host that stays down leaves the layout after 10 minutes.
  if (outage) await cloud.sleep(random.chance(0.05) ? 11 * minuteMs : random.pick([0, 40]) * secondMs);
  if (outage) outage.end();
  const health = await firstGreen(cloud, (found) => isExcused(found) || isAboutRoom(found));
  const { mayNotFit, mayLock } = warningsOf(health, room);
  world.tell('health is green, apart from', JSON.stringify(health.findings));
  if (mayNotFit) world.fault('[no room, as health has said]');
  const fitting = ids.filter((id) => !mayNotFit || outside(site, room).includes(hostOf(cloud, id)));

  await cutOff(cloud, random, room, () => destroy(cloud, room));
  for (const box of site.boxes)
    check(
      mayLock || !box.isBound || unlocksWith(box, site.boxes),
      law,
      `health was green, but without ${nameOf(room)} a reboot would leave ${box.name} locked`,
    );
  await checkSurvival(cloud, random, undefined, `the loss of ${nameOf(room)}`, fitting);
  await checkNamed(cloud, `the loss of ${nameOf(room)}`, room[0]);
  await untilFree(cloud, served);
  if (random.chance(0.05)) await cloud.sleep(11 * minuteMs);
  await readBack(cloud, random);
  await replace(cloud, random, room);
  if (episode === 'full') for (const box of site.boxes) await setReserve(cloud, box, undefined);
  const sinceMs = world.nowMs();
  for (const id of ids)
    await cloud.until(`a write of server ${id}`, () => cloud.records.diskOf(id).wroteAtMs > sinceMs, { law });
};

/** It owns no partition, so only its logs are a reason to keep it. With `room` it has the quorum of each. */
const addWriter = async (cloud, random, room: Box[], isExcused) => {
  const { site } = cloud;
  const writer = await addHost(cloud, { zone: random.pick(outside(site, room)).zone, capacity: '0' });
  await site.untilGreen(isExcused);
  return { writer, served: await serveInside(cloud, random, [writer]) };
};

/** More than a room fails, so a flush may be on no host that is up. Only the hosts that were removed never return. */
const removeTooEarly = async (cloud, random, lostRoom: Box[], isExcused, { episode }) => {
  const { site, world } = cloud;
  const { served, writer, end } = await (episode === 'two rooms' ? beginOutage : addWriter)(
    cloud,
    random,
    lostRoom,
    isExcused,
  );
  const lost = lostRoom.concat(writer ?? []);
  const room = random.sample(lost, lost.length);
  const powerOn = await cutOff(cloud, random, room, () => cutPower(cloud, random, room));
  end?.();
  const others = outside(site, room);
  await cloud.sleep(random.pick([0, 20, 60]) * secondMs);
  const removed = new Set<Box>();
  for (const endMs = world.nowMs() + 80 * secondMs; world.nowMs() < endMs; await cloud.sleep(5 * secondMs))
    for (const lost of room.filter((box) => !removed.has(box)))
      if (isOk(await remove(cloud, lost, random.pick(others)))) removed.add(lost);
  // A removal without a clear answer may have happened.
  await cloud.sleep(10 * secondMs);
  const { hosts } = (await site.operate('GET', '/hosts', undefined, { box: others[0] })).json;
  const gone = room.filter((box) => removed.has(box) || hosts.every(({ name }) => name !== box.name));
  world.fault(gone.length < room.length ? '[a removal is refused]' : '[a room is removed]');
  destroy(cloud, gone);
  powerOn();
  await untilFree(cloud, served);
  await readBack(cloud, random);
  await untilServersWrite(cloud);
  if (!site.isRedundant) await addHost(cloud, {});
};

const episodes = [
  'plain',
  'plain',
  'full',
  'return',
  'return',
  'return',
  'return',
  'two rooms',
  'writer',
  'give up',
];

/** Health is green, and three rooms or more have storage. `focus` fixes what is otherwise drawn. */
export const loseRoom = async (cloud, random, isExcused, focus) => {
  const plan = { episode: random.pick(episodes), isIdle: random.chance(0.4), ...focus };
  await addDisks(cloud, random);
  await cloud.site.untilGreen(isExcused);
  const rooms = roomsOf(cloud.site).sort((a, b) => b.length - a.length);
  // With a large room, the writer would mostly take the roster's majority along, and no removal could succeed.
  const room = ['writer', 'give up'].includes(plan.episode) ? rooms.at(-1) : drawRoom(random, rooms);
  const sizes = rooms.map(({ length }) => length);
  cloud.world.tell('rooms:', sizes.join('+'), JSON.stringify(plan), nameOf(room), room.length);
  cloud.world.fault(`[lose a room: ${plan.episode}]`);
  if (plan.episode === 'give up')
    await giveUpLog(cloud, random, room, await addWriter(cloud, random, room, isExcused));
  else if (['two rooms', 'writer'].includes(plan.episode))
    await removeTooEarly(cloud, random, room, isExcused, plan);
  else await burn(cloud, random, room, isExcused, plan);
};
