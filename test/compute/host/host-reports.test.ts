import test from 'ava';
import {
  capacityOf,
  driverFindings,
  measureRoom,
  overcommitFindings,
} from '../../../agent/compute/capacity/host-room.ts';
import { roomAfterMove } from '../../../agent/compute/capacity/server-room.ts';
import { openOwnDevices } from '../../../agent/compute/device/own-devices.ts';
import { openDownWatch } from '../../../agent/compute/host/down-watch.ts';
import { startFindings } from '../../../agent/compute/host/findings.ts';
import { serveHostCalls } from '../../../agent/compute/host/serve-host-calls.ts';
import { openLeases, renewed } from '../../../agent/compute/lease/lease.ts';
import { startLeaseWatcher } from '../../../agent/compute/lease/watcher.ts';
import { downNamedMs } from '../../../agent/compute/limits.ts';
import { openOrphans } from '../../../agent/compute/move/orphans.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import { fakeBuses, fakeGpu } from '../../fake/device-buses.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import {
  aMember,
  each,
  failing,
  local,
  openMachineParts,
  openParts,
  outcomeOf,
  running,
  serverId,
  sleep,
  textsOf,
  volume,
} from '../parts.ts';

useVirtualTime(test);

test('health names hung and frozen servers, and those that a failover could not place', async (t) => {
  const parts = await openParts();
  const servers = [running({ id: 'x' }), running({ id: 'y', disks: [local('root')] })];
  let allowed = 'a';
  const { findings, movable, stop } = startFindings({
    ...parts,
    servers: () => servers,
    damaged: () => new Map(),
    isHung: (id) => id === 'y',
    whyDown: () => undefined,
    frozenCount: () => 1,
    placer: { rulesFor: async () => ({ reachesNetworks: (id) => id === allowed }) },
  });
  t.teardown(stop);
  await sleep(1);
  t.regex(
    textsOf(findings()).join(),
    /^SERVER_HUNG: .* y .*,SERVERS_FROZEN: .* 1 of .*,FAILOVER_NO_ROOM: .* 1 of/,
  );
  t.deepEqual([findings()[0].subject, movable()], [{ type: 'server', id: 'y' }, []]);
  allowed = 'c';
  t.deepEqual([findings().length, movable()], [2, [servers[0]]]);
  parts.members.list().pop();
  t.is(findings().length, 2, 'two hosts cannot fail over');
});

test('health says that a server does not run only if its machine was seen', async (t) => {
  const parts = await openParts();
  const downs = openDownWatch(parts.runtime.clock);
  const { findings, stop } = startFindings({
    ...parts,
    servers: () => ['x', 'y'].map((id) => running({ id, disks: [local('root')] })),
    damaged: () => new Map(),
    isHung: () => false,
    whyDown: downs.whyDown,
    frozenCount: () => 0,
    placer: { rulesFor: async () => ({}) },
  });
  t.teardown(stop);
  downs.sawFailure('x', 'No driver', true);
  downs.sawFailure('y', 'No memory');
  await sleep(downNamedMs);
  t.deepEqual(textsOf(findings()), [
    'SERVER_DOWN: Server x may not run. No driver',
    'SERVER_DOWN: Server y does not run. No memory',
  ]);
});

test('health promises no start to a server in ERROR whose host was removed', async (t) => {
  const orphans = openOrphans(await openParts());
  const servers = ['active', 'error'].map((vmState) => running({ host: 'removed', vmState }));
  orphans.note('removed', servers);
  t.deepEqual(
    orphans.findings().map(({ text }) => text.includes('starts on another host')),
    [true, false],
  );
});

test('a claim is released at once only without a machine, and a host without a hypervisor says why', async (t) => {
  const parts = await openMachineParts();
  const serve = (host) => serveHostCalls({ ...parts, host });
  const ask = (method) =>
    parts.rpc.request('a', `compute.${method}`, { serverId, projectId: 'p1', ...parts.capacity() });
  const claimsAfter = (method) => ask(method).then(() => parts.claims.list().length);
  serve({ hypervisor: parts.hypervisor, keeper: { poke: parts.noting('poke') } });
  t.deepEqual([await claimsAfter('claim'), await claimsAfter('release'), ...parts.calls], [1, 1, 'poke']);
  await parts.hypervisor.destroy(serverId);
  t.deepEqual([await claimsAfter('release'), await claimsAfter('claim')], [0, 1]);
  serve({ refusal: 'no QEMU' });
  await each(t, claimsAfter, [
    ['claim', /^NO_CAPACITY: .*no QEMU/],
    ['console', /^CONFLICT: .*no QEMU/],
    ['poke', 1],
    ['reconcile', 1],
    ['sshPort', 1],
    ['release', 0],
  ]);
});

const room = (vcpus, memoryMiB, diskGiB) => ({ vcpus, memoryMiB, diskGiB });

test("a host's offer leaves room for its load balancers, and a failing remote host offers nothing", async (t) => {
  const gauges = { memoryBytes: () => GiB, cpuCount: () => 3 };
  const offer = (mib) => measureRoom({ capacityGiB: () => 7 }, { vcpuRatio: 1.5 }, mib * MiB, gauges);
  await each(t, offer, [
    [127, room(4, 256, 7)],
    [255, room(4, 128, 7)],
    [999, room(4, 0, 7)],
  ]);
  const remote = (name, problem?) => ({
    drivers: new Map([[name, { remoteStatus: () => ({ room: room(2, 64), problem }) }]]),
  });
  await each(t, (host, name) => capacityOf(host, () => offer(0), {}, name), [
    [remote('xen'), 'xen', { ...room(8, 64, 7), vcpusMax: 2 }],
    [remote('esx', 'No'), 'esx', room(0, 0, 0)],
    [remote('esx'), 'qemu', room(0, 0, 0)],
  ]);
  t.regex(
    textsOf(driverFindings(remote('esx', 'No'), { list: () => [{}, { driver: 'esx' }] })).join(),
    /^HYPERVISOR.*ESXi host: No,HYPERVISOR.*no QEMU driver, which 1 of its servers need$/,
  );
  t.deepEqual(overcommitFindings(room(1, 2, 9), room(1, 2, 3)), []);
  t.regex(overcommitFindings(room(2, 3, 0), room(1, 2, 0))[0].text, /2 vCPUs, and it offers 1; and 3 MiB/);
});

test('a resize claims the new size on another host, and the larger of both on its own', (t) => {
  const resize = {
    from: { flavor: room(4, 64), disks: [local('root')] },
    to: { flavor: room(2, 128), disks: [local('root'), local('swap'), volume('x')] },
  };
  for (const { flavor } of Object.values(resize)) flavor.extraSpecs = {};
  return each(t, (target) => roomAfterMove(running({ move: { source: 'a', target, resize } })), [
    ['a', room(4, 128, 2)],
    ['b', room(2, 128, 2)],
  ]);
});

test('a new offer is stored only after its reset has worked, and an existing one is not reset', async (t) => {
  const parts = await openMachineParts();
  const offers = { saved: [], list: () => offers.saved, save: (saved) => Object.assign(offers, { saved }) };
  const buses = { ...fakeBuses(fakeGpu(1)), tryReset: failing('TIMEOUT') };
  const devices = openOwnDevices(
    { ...parts, buses, offers },
    { drivers: new Map([['qemu', parts.hypervisor]]) },
  );
  t.teardown(devices.stop);
  t.regex(await outcomeOf(() => devices.offer('01:00.0', 'gpu')), /^CONFLICT: Cannot offer/);
  t.deepEqual(offers.saved, []);
  buses.tryReset = async (functions) => parts.calls.push(functions.length);
  for (const address of ['01:00.0', '01:00.1']) await devices.offer(address, 'gpu');
  t.deepEqual(parts.calls, [2]);
});

test('an offered device counts while it is there or held, and goes back to the host when withdrawn', async (t) => {
  const parts = await openMachineParts();
  const found = [...fakeGpu(1), ...fakeGpu(2)];
  const offers = {
    saved: [],
    list: () => offers.saved,
    problem() {},
    save: (saved) => Object.assign(offers, { saved }),
  };
  const buses = { ...fakeBuses(found), giveBack: ({ address }) => parts.calls.push(address) };
  const open = (host) => openOwnDevices({ ...parts, buses, offers }, host);
  t.regex(
    await outcomeOf(() => open({ refusal: 'No' }).offer('01:00.0', 'gpu')),
    /^CONFLICT: .*not run QEMU/,
  );
  const devices = open({ drivers: new Map([['qemu', parts.hypervisor]]) });
  t.teardown(devices.stop);
  for (const bus of [1, 2, 2]) t.is((await devices.offer(`0${bus}:00.0`, `gpu${bus}`)).length, 2);
  await each(t, devices.withdraw, [
    ['01:00.1', undefined],
    ['01:00.0', /^NOT_FOUND: .*offers no device/],
  ]);
  t.deepEqual(
    [...parts.calls, ...devices.capacity(), ...devices.findings([running()])],
    ['0000:01:00.0', '0000:01:00.1', 'gpu2'],
  );
  found.length = 0;
  t.deepEqual(await sleep(11_000).then(devices.capacity), []);
  parts.machine().definition.passedDevices = offers.saved;
  t.deepEqual(await sleep(11_000).then(devices.capacity), ['gpu2']);
  t.like(await devices.list(), [
    { description: '', driver: null, iommuGroup: null, offeredAs: 'gpu2', serverId },
  ]);
  parts.hypervisor.definition = failing('DAMAGED');
  await t.notThrowsAsync(devices.list());
  const claim = { ...room(1, 1, 1), serverId, devices: ['gpu2'] };
  await parts.claims.take(claim, claim);
  await t.throwsAsync(devices.list(), { code: 'DAMAGED' });
});

test("a lost host's first watcher acts after 20 s and then every 5 s, the second 10 s later, and no third", (t) => {
  const rescues = async (state, ...between) => {
    const parts = await openParts();
    parts.members
      .list()
      .splice(
        1,
        2,
        ...[state, ...between].map((state, at) => ({ ...aMember('bcd'[at], { machines: 1 }), state })),
      );
    const [leases, startMs] = [openLeases(parts.tables), parts.runtime.clock.monotonicMs()];
    await leases.change('b', (lease) => renewed(lease, 15_000));
    const watcher = startLeaseWatcher({
      ...parts,
      leases,
      isEnabled: () => true,
      removedHosts: async () => [],
      strandedOn: async (id) => (id === 'b' ? [serverId] : []),
      rescue: () => parts.calls.push((parts.runtime.clock.monotonicMs() - startMs) / 1_000),
    });
    await sleep(80_000).then(watcher.stop);
    return parts.calls.slice(0, 2);
  };
  return each(t, rescues, [
    ['dead', 'dead', [20, 25]],
    ['dead', 'alive', [30, 35]],
    ['dead', 'alive', 'draining', []],
    ['draining', [60, 65]],
    ['alive', 'alive', []],
  ]);
});
