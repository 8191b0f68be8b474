/**
 * Two of five to seven hosts die and stay away. Guests on the others must keep going, new disks and clones must start,
 * the dead hosts' disks must move, and every chunk must regain its copies. Then the hosts return, or are forced out, or a
 * third one dies first. Nothing may be lost, and in the end all space is given back.
 */

import type { Content } from '../../../agent/chunk/port.ts';
import { referenceRingKey } from '../../../agent/chunk/replica/reference-key.ts';
import { hasCode } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { KiB, minuteMs, secondMs } from '../../../proto/units.ts';
import { hostId } from '../../membership/fake-network.ts';
import { historyFaults } from '../check/disk-history.ts';
import { missingCopies, watchProgress } from '../check/progress.ts';
import { contentOf, diskBytes } from '../client/guests.ts';
import { blockOf, bootSteadyGuest, type SteadyGuest, sleep, socketOf } from '../client/steady-guest.ts';
import { buildCluster, joinAll, unsettled, until } from '../cluster.ts';
import { fairWeather } from '../network.ts';
import { type ClusterParts, soundParts } from '../program/cluster-host.ts';
import { type DiskBug, type DiskService, logFolder, openDiskService } from '../program/disk-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import { keptOn } from '../stored-chunks.ts';
import type { World } from '../world.ts';
import { giveUp } from './loss.ts';

export interface OutageBug {
  readonly parts?: Partial<ClusterParts>;
  readonly disks?: DiskBug;
}

const deadRemoveMs = 40 * secondMs;
const settleMs = 3 * minuteMs;
const never = new AbortController().signal;

const openCloud = async (world: World, bug: OutageBug) => {
  const ids = Array.from({ length: world.random.pick([5, 6, 7]) }, (_, index) => hostId(index));
  const services = new Map<HostId, DiskService>();
  const cluster = buildCluster(world, ids, {
    ...soundParts,
    tableSettings: {},
    chunkSettings: {
      ...soundParts.chunkSettings,
      collectEveryMs: 15 * secondMs,
      orphansEveryMs: 40 * secondMs,
    },
    // Enough partitions that any two hosts share some, and no more later.
    growth: { partitionBits: 5, partitionsPerHostMin: 1, deadRemoveMs },
    ...bug.parts,
    async openService(host, core) {
      const plant: DiskBug = (parts) => bug.disks?.(parts, host) ?? parts;
      services.set(host.id, await openDiskService(host, core, plant));
    },
  });
  // With a bare quorum every lost message costs a timeout, which would blur the bounds on progress.
  cluster.network.weather = fairWeather;
  await joinAll(cluster, ids);
  // A writer skips an owner that it has not heard from yet, and two copies do not survive two deaths.
  const strangers = await until(world, settleMs, () =>
    cluster.nodes.flatMap(({ id, program }) =>
      ids
        .filter((other) => !program.calls.members.isReachable(other))
        .map((other) => `${id} has not heard from ${other}`),
    ),
  );
  if (strangers.length > 0) throw new Error(strangers.join('; '));
  return { cluster, services };
};

async function* once(bytes: Uint8Array) {
  yield bytes;
}

const run = async (world: World, bug: OutageBug): Promise<Outcome> => {
  const { random } = world;
  const { cluster, services } = await openCloud(world, bug);
  const progress = watchProgress(world);
  const up = () => cluster.nodes.filter(({ program }) => program?.calls);
  const anyDisks = () => services.get(random.pick(up()).id).disks;
  const anyContent = () => random.pick(up()).program.calls.chunks.content;
  const rest = (ms: number) => world.run(world.nowMs() + ms);
  const finish = async <T>(what: string, work: Promise<T>): Promise<T> => {
    let result: { value: T } | undefined;
    work.then((value) => (result = { value }), world.fail);
    world.wake();
    await world.run(world.nowMs() + settleMs, () => result !== undefined);
    if (!result) throw new Error(`no progress: ${what} did not finish`);
    return result.value;
  };
  const persist = async <T>(work: () => Promise<T>): Promise<T> => {
    for (; ; await sleep(world, 200))
      try {
        return await work();
      } catch (error) {
        if (!error.retryable || hasCode(error, 'DAMAGED')) throw error;
      }
  };
  const call = <T>(what: string, work: () => Promise<T>): Promise<T> =>
    finish(
      what,
      progress.timed(what, () => false, persist(work), 3),
    );
  const expect = async (wrong: () => string[]): Promise<void> => {
    const left = await until(world, settleMs, wrong);
    if (left.length > 0) throw new Error(left.slice(0, 3).join('; '));
  };

  const guests = new Map<string, SteadyGuest & { node; isDead(): boolean }>();
  const boot = async (diskId: string, node = random.pick(up())) => {
    const [service, { program }] = [services.get(node.id), node];
    const epoch = (guests.get(diskId)?.boot.epoch ?? 0) + 1;
    const request = { diskId, writer: { id: diskId, epoch }, socketPath: socketOf(diskId, epoch) };
    await persist(() => service.disks.export(request));
    const isDead = () => node.program !== program;
    const guest = await bootSteadyGuest({ world, progress }, { service, isDead }, diskId, epoch);
    guests.set(diskId, { ...guest, node, isDead });
    return guest.boot;
  };
  const start = async (id: string, source?): Promise<string> => {
    await call(`creating ${id}`, () =>
      anyDisks().create({ id, projectId: 'p', sizeBytes: diskBytes, source }),
    );
    return (await call(`booting ${id}`, () => boot(id))).states[0];
  };
  const holdersOf = (diskId: string) =>
    cluster.nodes.filter(({ disk }) =>
      disk.names().some((name) => name.startsWith(logFolder) && name.endsWith(`.${diskId}`)),
    );
  /** As after a failover. The operator gives up the log if health says that it waits. */
  const move = async (diskId: string, mayWait: boolean): Promise<void> => {
    const before = guests.get(diskId);
    const others = up().filter((node) => node !== before.node);
    const booted = boot(diskId, random.pick(others));
    let [isBooted, isGivenUp] = [false, false];
    booted.then(() => (isBooted = true), world.fail);
    for (; !isBooted; await sleep(world, secondMs)) {
      const lists = await Promise.all(
        up().map(({ id }) => persist(() => services.get(id).disks.waitingLogs(never))),
      );
      if (isGivenUp || !lists.flat().some((each) => each.diskId === diskId)) continue;
      if (!mayWait) throw new Error(`${diskId} waits, although a quorum of its log is up`);
      await persist(() => anyDisks().giveUpLog(diskId, String));
      world.fault('abandoned log');
      world.tell('the log of', diskId, 'is given up');
      isGivenUp = true;
    }
    const [fault] = historyFaults([{ ...before.boot, ...(isGivenUp && { flushed: 0 }) }, await booted]);
    if (fault) throw new Error(`${diskId}: ${fault}`);
  };

  // An image of eight chunks, an object that is erasure-coded if there are hosts for it, and files that nobody touches.
  const write = (user: string, bytes: Uint8Array, code?) =>
    call(`writing ${user}`, async () => {
      const options = {
        user,
        bytesMax: bytes.length,
        inlineBytesMax: 0,
        digests: [],
        wantsEveryCopy: true,
        code,
      };
      return (await anyContent().write(once(bytes), options)).content;
    });
  const imageState = [1, 2, 3, 4, 5, 6, 7, 8];
  const image: Content = { kind: 'chunks', chunks: [] };
  for (const value of imageState) image.chunks.push(...(await write('image', blockOf(value))).chunks);
  const objectBytes = Buffer.from(Array.from({ length: 128 * KiB }, () => random.int(256)));
  const object = await write('object', objectBytes, up().length > 5 ? { data: 4, parity: 2 } : undefined);
  const files: Content = { kind: 'chunks', chunks: [] };
  for (let value = 101; value <= 116; value++)
    files.chunks.push(...(await write('files', blockOf(value))).chunks);
  for (const id of ['a', 'b']) await start(id);
  await rest(random.between(3, 8) * secondMs);

  const writer = guests.get('a').node;
  const followers = holdersOf('a').filter((node) => node !== writer);
  const victims = random.pick([
    random.sample(up(), 2),
    random.sample(followers, 2),
    [writer, random.pick(followers)],
  ]);
  const kill = (victim): void => {
    world.fault('dead host');
    world.tell('kill', victim.id);
    victim.crash();
    progress.hostDied();
  };
  kill(victims[0]);
  await rest(random.pick([0, 0, 1, 6, 20]) * secondMs);
  kill(victims[1]);
  await rest(random.pick([0, 10]) * secondMs);

  for (const [id, guest] of [...guests]) {
    const mayWait = victims.every((victim) => holdersOf(id).includes(victim));
    if (guest.isDead()) await call(`moving ${id}`, () => move(id, mayWait));
  }
  const found = await start('c', { image: { format: 'raw', content: image } });
  if (found !== imageState.join()) throw new Error(`the disk of an image holds ${found}`);
  const snapshot = { diskId: 'c', snapshotId: 's' };
  await call('a snapshot', () => anyDisks().snapshot(snapshot));
  await start('d', { snapshot });
  await call('deleting a snapshot', () => anyDisks().deleteSnapshot(snapshot));
  // From here on only the disks keep the image's chunks, some of them through the spare table.
  await call('deleting the image', () => anyContent().release(image, 'image'));
  const stop = (id: string) => finish(`stopping ${id}`, guests.get(id).stop());
  await stop('b');
  await call('deleting b', () => anyDisks().delete('b'));
  guests.delete('b');

  await rest(deadRemoveMs + 15 * secondMs);
  for (const [id, { node }] of guests) {
    await stop(id);
    await call(`releasing ${id}`, () => services.get(node.id).disks.release(id));
  }
  // A whole zone waits for the operator, who restores its replicas by draining it.
  const operatorRing = up()[0].program.calls.ring;
  const held = new Set(operatorRing.describe().heldZones.flatMap(({ hostIds }) => hostIds));
  const drain = async (isDrained: boolean) => {
    for (const id of held) await call(`draining ${id}`, () => operatorRing.drain(id, isDrained, 'operator'));
  };
  await drain(true);
  await expect(() => missingCopies(up()[0].program.calls.ring, up()));
  await drain(false);

  const ending = up().length > 3 && world.seed % 2 === 0 ? 'third' : random.pick(['return', 'force']);
  world.tell('ending:', ending);
  if (ending === 'third') {
    await rest(10 * secondMs);
    // If possible the last old owner of some references.
    const { ring } = up()[0].program.calls;
    const survivorsOf = ({ id }) => {
      const [{ owners }] = ring.ownerSets(ring.partitionOf(referenceRingKey(id)));
      return up().filter((node) => owners.includes(node.id));
    };
    victims.push(random.pick(files.chunks.map(survivorsOf).find(({ length }) => length === 1) ?? up()));
    kill(victims[2]);
    await rest(random.pick([10, 30]) * secondMs);
  }
  const operator = random.pick(up());
  for (const victim of victims)
    if (ending === 'return') victim.start();
    else await giveUp(cluster, victim, operator);
  await expect(() => unsettled(cluster));
  // Two walks of the collectors, which must find nothing of what is in use.
  await rest(35 * secondMs);

  const read = async (content) => {
    const copies = () => Array.fromAsync(anyContent().read(content), (bytes) => Buffer.from(bytes));
    return Buffer.concat(await call('reading chunks', copies));
  };
  if (!objectBytes.equals(await read(object))) throw new Error('the object has changed');
  if (contentOf(await read(image)) !== imageState.join()) throw new Error('the image has changed');
  await read(files);
  const operations = [...guests.values()].reduce((sum, guest) => sum + guest.boot.states.length, 0);
  for (const id of [...guests.keys()]) {
    for (const node of up()) {
      const { disks } = services.get(node.id);
      const old = disks.exports().find(({ diskId }) => diskId === id);
      if (old && old.state !== 'lost') throw new Error(`the old writer of ${id} is ${old.state} again`);
      if (old) await call(`releasing ${id}`, () => disks.release(id));
    }
    await call(`booting ${id} again`, () => move(id, false));
    await stop(id);
    await call(`deleting ${id}`, () => anyDisks().delete(id));
  }
  await call('deleting the object', () => anyContent().release(object, 'object'));
  await call('deleting the files', () => anyContent().release(files, 'files'));
  // The image's references have no claim, so their debts are lost with the host that has them.
  if (ending === 'third') await call('deleting the image', () => anyContent().release(image, 'image'));
  await expect(() => up().flatMap(({ id, disk }) => (keptOn(disk).length > 0 ? `${id} keeps garbage` : [])));
  return { operations };
};

export const outageScenario = (bug: OutageBug = {}): Scenario => ({
  name: 'outage',
  run: (world) => run(world, bug),
});
