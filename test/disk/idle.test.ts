/** What idle disks cost, counted in reads and calls, and what still makes one look at once. */
import test from 'ava';
import { watchExports } from '../../agent/disk/export/watch.ts';
import { openHosts } from '../../agent/disk/hosts.ts';
import { defaultDiskSettings as settings } from '../../agent/disk/limits.ts';
import { openLogCopies } from '../../agent/disk/log/copies.ts';
import { openChannel } from '../../agent/disk/process/channel.ts';
import { protocolVersion } from '../../agent/disk/process/protocol.ts';
import { superviseSlot } from '../../agent/disk/process/supervisor.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { memoryProcesses } from './memory-processes.ts';
import { runtime as still } from './memory-store.ts';

useVirtualTime(test);

const runtime = { ...still, clock: steadyClock, timers: steadyTimers };
const diskIds = Array.from({ length: 240 }, (_, index) => `d${index}`);

const openCopies = async () => {
  const create = async () => ({ size: () => 0, write() {}, remove() {} });
  const copies = openLogCopies(runtime, { found: new Map(), create }, 'store', () => false);
  return { copies, names: await Promise.all(diskIds.map((id) => copies.create(id))) };
};

/** `period` resolves with the disks whose register was read in the next one. All have been read once. */
const watchWriters = async (t) => {
  const { copies, names } = await openCopies();
  const down = new Set();
  const read = [];
  const disks = names.map((name, index) => {
    const refresh = async () => {
      read.push(index);
      if (disk.isFailing) throw new Error('no quorum');
    };
    const log = { refresh, active: () => ({ segment: { copies: [{ name }] } }) };
    const writer = { log, mark: () => disk.writes, useCount: () => disk.reads };
    const disk = { name, reads: 0, writes: 0, check() {}, writer: () => writer };
    return disk;
  });
  const hosts = { all: () => ['a', 'b'], isReachable: (host) => !down.has(host) };
  for (const { stop } of watchExports({ runtime, settings, hosts, copies }, () => disks)) t.teardown(stop);
  const period = (ms = settings.refreshEveryMs) => steadyTimers.sleep(ms).then(() => read.splice(0));
  await period(settings.refreshEveryMs / 2);
  return { copies, disks, down, period };
};

test('idle writers: each reads its register once a minute, and they take turns', async (t) => {
  const { period } = await watchWriters(t);
  const periods = [];
  while (periods.length < 12) periods.push(await period());
  t.deepEqual(new Set(periods.map(({ length }) => length)), new Set([20]));
  t.is(new Set(periods.flat()).size, diskIds.length);
});

test('idle writers: one that is used, sealed or deleted reads its register in the next period', async (t) => {
  const { copies, disks, period } = await watchWriters(t);
  disks[200].reads += 1;
  disks[201].writes += 1;
  copies.seal(disks[202].name);
  copies.drop(disks[203].name);
  t.deepEqual((await period()).slice(20), [200, 201, 202, 203]);
});

test('idle writers: all read their registers when a host goes, and again when it is back if that failed', async (t) => {
  const { disks, down, period } = await watchWriters(t);
  down.add('b');
  for (const disk of disks) disk.isFailing = true;
  t.is((await period()).length, diskIds.length);
  down.clear();
  t.is((await period()).length, diskIds.length);
});

test('log copies: empty ones are swept in turn, and one with data in every sweep', async (t) => {
  const { copies, names } = await openCopies();
  let [reads, record] = [0, { segments: [{ copies: names.map((name) => ({ name })) }] }];
  const sweep = () => copies.sweep({ get: async () => ++reads && record });
  await sweep();
  [reads, record] = [0, undefined];
  copies.append(names[200], 0, [Uint8Array.of(1)]);
  await sweep();
  t.deepEqual([reads, copies.count()], [64 + 1, diskIds.length - 1]);
  for (let sweeps = 0; sweeps < 10; sweeps++) await sweep();
  t.is(copies.count(), 0);
});

test('view: a disk is placed again only when the layout, or the state or zone of a host changes', async (t) => {
  const other = { hostId: 'b', card: { zone: 'one' }, isUp: true };
  const counts = { placements: 0, views: 0 };
  const ring = {
    self: 'a',
    onChange: (listener) => Object.assign(ring, { changed: listener }),
    describe: () => ({ members: [other] }),
    partitionOf: () => counts.placements++,
    ownerSets: () => [{ owners: ['a', 'b'], quorum: 2 }],
    wideOwners: () => [],
  };
  const members = { list: () => [other], get: () => other, isReachable: () => other.isUp };
  const ends = [];
  const wireTo = (end) => ({
    start: (events) => ends.push(events),
    send: (bytes) => ends[end].message(bytes),
  });
  const agent = openChannel(
    { wire: wireTo(1) },
    { identify: () => ({ protocol: protocolVersion }), attach() {}, view: () => void counts.views++ },
  );
  const saved = diskIds.map((diskId) => ({ request: { diskId } }));
  const hosts = openHosts({ ring, members, roster: { removed: () => [], list: members.list } });
  const supervisor = superviseSlot(
    {
      runtime: { ...runtime, timers: { after: () => () => {} } },
      launcher: { count: 1, open: async () => ({ wire: wireTo(0) }) },
      saved: { list: () => saved, settled() {} },
      hosts: { ...hosts, areFull: () => false },
      records: { async get() {} },
      chunks: { placement() {} },
      details() {},
      stopping: new AbortController().signal,
    },
    0,
  );
  await supervisor.attach();
  const costOfRead = async () => {
    Object.assign(counts, { placements: 0, views: 0 });
    await agent.call('getRecord', 'd0');
    return [counts.placements, counts.views];
  };
  t.deepEqual(await costOfRead(), [0, 0]);
  ring.changed();
  t.deepEqual(await costOfRead(), [diskIds.length, 0]);
  other.card.zone = 'two';
  t.deepEqual(await costOfRead(), [diskIds.length, 0]);
  other.isUp = false;
  t.deepEqual(await costOfRead(), [diskIds.length, 1]);
  t.deepEqual(await supervisor.placing('new', costOfRead), [1, 1]);
});

test('reports: a ping repeats none, and each new agent gets one', async (t) => {
  const equip = () => ({ logFiles: { found: new Map() } });
  const processes = memoryProcesses({
    count: 1,
    spawn: () => ({ runtime, equip, deliver: queueMicrotask, kill() {} }),
  });
  t.teardown(processes.stop);
  const reportsToNewAgent = async () => {
    const reports = [];
    const { wire } = await processes.launcher(queueMicrotask).open(0, new AbortController().signal);
    const channel = openChannel({ wire, log: runtime.log }, { report: (each) => void reports.push(each) });
    const setup = { storeId: 's', count: 1, settings, exports: [] };
    await channel.call('attach', { setup, view: { self: 'a', roster: [] } });
    await channel.call('ping', null);
    return reports.length;
  };
  t.deepEqual([await reportsToNewAgent(), await reportsToNewAgent()], [1, 1]);
});
