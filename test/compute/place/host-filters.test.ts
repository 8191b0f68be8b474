import test from 'ava';
import { chooseCpu, cpuModelPattern, cpuRequestOf } from '../../../agent/compute/place/cpu-choice.ts';
import { generationOf } from '../../../agent/compute/place/cpu-identity.ts';
import { openCpuOffers } from '../../../agent/compute/place/cpu-offers.ts';
import { findUnplaceable } from '../../../agent/compute/place/dry-run.ts';
import { openGroups } from '../../../agent/compute/place/groups.ts';
import { resolveHints } from '../../../agent/compute/place/hints.ts';
import { hostRulesOf } from '../../../agent/compute/place/host-rules.ts';
import { machineNeedsOf, requireBootable, requireFeatures } from '../../../agent/compute/place/offers.ts';
import { rankHosts } from '../../../agent/compute/place/place.ts';
import { rulesFor } from '../../../agent/compute/place/placer.ts';
import { openPromises } from '../../../agent/compute/place/promises.ts';
import { minuteMs } from '../../../proto/units.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import {
  aMember,
  aMove,
  each,
  flavorWith,
  local,
  openParts,
  running,
  serverId,
  sleep,
  volume,
} from '../parts.ts';

useVirtualTime(test);
const room = (vcpus, memoryMiB, diskGiB, more = {}) => ({ vcpus, memoryMiB, diskGiB, ...more });
const withGpu = { drivers: [{ name: 'qemu', devices: { free: ['gpu'] } }] };
const esx = (features, remote?) => ({ hypervisors: ['esx'], drivers: [{ name: 'esx', features, remote }] });

test('a server fits exactly the room that claims and the promises of the last 30 s have left', async (t) => {
  const { runtime, members } = await openParts();
  const promises = openPromises({ ...runtime, members });
  for (const more of [{ devices: ['gpu'] }, {}, { driver: 'esx' }]) promises.add('a', room(1, 12, 2, more));
  await sleep(29_999);
  const host = { ...withGpu, vcpusClaimed: 1, diskClaimedGiB: 1 };
  const remote = esx([], { total: room(3, 1_002, 7), claimed: room(2, 2, 2) });
  const reasons = (vitals, ...size) =>
    rankHosts([aMember('a', vitals)], room(...size), promises.current(), () => 0).reasons;
  for (const [vitals, driver] of [[host], [remote, 'esx']])
    await each(t, (...size) => reasons(vitals, ...size, { driver }), [
      [1, 1_000, 5, ''],
      [2, 1_000, 5, /lack vCPUs/],
      [1, 1_001, 5, /lack memory/],
      [1, 1_000, 6, /lack disk/],
    ]);
  t.regex(reasons(host, 1, 1, 1, { devices: ['gpu'] }), /lack a free device gpu/);
  t.is((await sleep(1).then(promises.current)).size, 0);
});

test('among more than eight hosts, the scarcest resource counts in place of memory', (t) => {
  const first = (count, vitals, diskGiB) => {
    const hosts = [
      aMember('large', { memoryTotalMiB: 2_048, ...vitals }),
      ...Array(count - 1).fill(aMember('small')),
    ];
    return rankHosts(hosts, room(2, 256, diskGiB), new Map(), () => 0.5).candidates[0].hostId;
  };
  return each(t, first, [
    [8, { vcpusTotal: 2 }, 0, 'large'],
    [9, { vcpusTotal: 2 }, 0, 'small'],
    [9, { vcpusTotal: 8, diskTotalGiB: 0 }, 0, 'large'],
    [9, { vcpusTotal: 8, diskTotalGiB: 3 }, 3, 'small'],
    [9, { vcpusTotal: 8, memoryTotalMiB: 256 }, 0, 'small'],
  ]);
});

test('a dry run gives each vCPU and each device to one server', (t) => {
  const unplaced = (flavor) =>
    findUnplaceable([aMember('b', withGpu)], Array(3).fill(running({ flavor })), new Map()).length;
  return each(t, unplaced, [
    [flavorWith({}, { vcpus: 2 }), 1],
    [flavorWith({ 'pci_passthrough:alias': 'gpu:1' }), 2],
  ]);
});

test('services, aggregates and the needs of a server each exclude a host with their reason', async (t) => {
  const unmet = (rules, vitals?) =>
    rules.flatMap((rule) => (rule.allows(aMember('a', vitals)) ? [] : rule.why)).join();
  const fleetOf = (metadata, a?) => ({ aggregates: [{ hostIds: ['a'], metadata }], services: { a } });
  const server = running({ flavor: flavorWith({ 'aggregate_instance_extra_specs:disk': 'ssd' }) });
  await each(t, (...given) => unmet(hostRulesOf(fleetOf(...given), server)), [
    [{ disk: 'hdd, ssd', filter_tenant_id: 'p2, p1' }, ''],
    [{ cache: 'ssd' }, 'are in no aggregate with disk=ssd'],
    [{ disk: 'ssd', filter_tenant_id2: 'p2' }, 'are reserved for other projects'],
    [{ disk: 'ssd' }, { isForcedDown: true }, 'are disabled'],
  ]);
  const parts = {
    ...(await openParts()),
    ports: { ofDevice: async () => [], hostFilter: async (_, needsDataPlane) => () => !needsDataPlane },
  };
  const limits = {
    'quota:vif_inbound_average': '1000',
    'quota:cpu_shares': '512',
    'quota:disk_total_iops_sec': '100',
  };
  await each(t, async (fields, vitals) => unmet((await rulesFor(parts, running(fields))).rules, vitals), [
    [{ flavor: flavorWith(limits) }, /cannot limit bandwidth/],
    [{ driver: 'esx' }, esx([]), /^have no VMware ESXi with/],
    [{ driver: 'esx' }, ''],
    [{ hardware: { firmware: 'uefi', tpm: true } }, 'lack a TPM emulator (the package swtpm)'],
  ]);
  const flavor = flavorWith({ ...limits, 'pci_passthrough:alias': 'gpu:1' }, { vcpus: 2 });
  t.is(
    machineNeedsOf({ flavor, disks: [local('swap'), volume('x')] }).join(),
    'smp,diskLimits,cpuLimits,nicLimits,passthrough,blank,nbd',
  );
});

test("a change needs the feature on the server's own host, and an image that its hypervisor boots", async (t) => {
  const members = { list: () => [aMember('a', esx([])), aMember('b', esx(['smp']))] };
  await each(t, (driver, host, ...needs) => requireFeatures(members, running({ driver, host }), ...needs), [
    ['esx', 'a', 'smp', /^BAD_REQUEST: .*ESXi does not support/],
    ['esx', null, 'smp', undefined],
    ['lxc', 'a', 'smp', /^CONFLICT: .*no host offers LXC/],
    ['lxc', 'a', undefined],
  ]);
  await each(t, (driver, properties) => requireBootable({ driver }, properties), [
    ['esx', {}, undefined],
    ['lxc', {}, /^BAD_REQUEST: .*hypervisor_type=lxc/],
    ['lxc', { img_hv_type: 'LXC', hypervisor_type: 'kvm' }, undefined],
    ['lxc', { img_hv_type: 'vz' }, /^BAD_REQUEST: .*img_hv_type=vz .* Use qemu, lxc/],
  ]);
});

test('a hint names up to 64 servers, of which those with a host count', (t) =>
  each(t, (hints) => resolveHints(hints, async (id) => (id === 'x' ? 'a' : null)), [
    [
      { same_host: 'x', different_host: ['x', 'y'] },
      { only: ['a'], not: ['a'] },
    ],
    [{ same_host: Array(64).fill('y') }, { only: [], not: [] }],
    [{ same_host: Array(65).fill('y') }, /^BAD_REQUEST: .*up to 64/],
    [{ different_host: ['x', 1] }, /^BAD_REQUEST/],
  ]));

const grouped = async () => {
  const server = running({ groupId: 'g' });
  const parts = await openParts(server);
  const limits = { server_groups: 1, server_group_members: 1 };
  const groups = openGroups({
    ...parts,
    ledger: { admit() {} },
    quotas: { limitsOf: () => ({ user: limits }) },
  });
  await groups.create({ id: 'g', projectId: 'p1', policy: 'anti-affinity' });
  for (const _ of [1, 2]) await groups.join(server);
  for (const host of 'abc') await groups.reserve(server, [host], { attemptId: host });
  return {
    ...parts,
    groups,
    server,
    reserved: async () => (await groups.find('g')).reservations.map(({ host }) => host).join(''),
  };
};

test('a group holds a host for as long as its member is there or can still get there', (t) => {
  const reservedAfter = async (fields, ms = 1) => {
    const { put, reserved } = await grouped();
    await put(running(fields));
    return sleep(ms).then(reserved);
  };
  return each(t, reservedAfter, [
    [{ vmState: 'error' }, 10 * minuteMs, 'abc'],
    [{}, 10 * minuteMs + 1, 'a'],
    [{ host: null }, 'abc'],
    [{ host: null, vmState: 'error' }, ''],
    [{ reservedEpoch: 2, move: aMove('live', 'copying') }, 'ab'],
    [{ epoch: 2, host: 'b', move: aMove('cold', 'verifying') }, 'ab'],
  ]);
});

test('an attempt keeps and frees only its own reservation, and a deleted member frees its place', async (t) => {
  const { groups, server, reserved, records } = await grouped();
  const other = { ...server, id: 'other' };
  t.is(await groups.reserve(server, ['c', 'b'], { attemptId: 'b' }), 'b');
  t.is(await groups.reserve(other, ['b'], { attemptId: 'b' }), undefined);
  await groups.release(server, 'c');
  t.is(await reserved(), 'ab');
  await each(t, groups.join, [
    [other, /^FORBIDDEN/],
    [{ ...other, groupId: 'h' }, /^BAD_REQUEST: .*h could not be found/],
  ]);
  await records.servers.change('p1', serverId, () => undefined);
  await t.notThrowsAsync(groups.join(other));
});

test('a CPU has the family, model and stepping of the newest generation whose features it has', (t) => {
  const identities = (vendor, text) =>
    text
      .split(' ')
      .map((_, at, all) => Object.values(generationOf(vendor, all.slice(0, at + 1))).join('/'))
      .join(' ');
  t.is(
    identities('GenuineIntel', 'sse avx f16c avx2 adx xsavec avx512f avx512vnni avx512vbmi2 amx-tile'),
    '6/26/3 6/42/1 6/58/9 6/60/4 6/61/2 6/94/3 6/85/4 6/85/6 6/106/6 6/143/4',
  );
  t.is(
    identities('AuthenticAMD', 'sse avx sha-ni clwb vaes avx512f'),
    '16/2/3 21/1/2 23/1/2 23/49/0 25/1/1 25/17/0',
  );
  t.is(generationOf('Other', []), undefined);
});

test("a CPU model has the features of its psABI level, and only `host` has one host's own", (t) => {
  const levels = [
    'cx16 lahf-lm pni popcnt sse4.1 sse4.2 ssse3',
    'abm avx avx2 bmi1 bmi2 f16c fma movbe xsave',
    'avx512bw avx512cd avx512dq avx512f avx512vl',
  ];
  for (const level of [1, 2, 3, 4])
    t.is(cpuRequestOf(`x86-64-v${level}`).features.join(' '), levels.slice(0, level - 1).join(' '));
  for (const text of [',+aes', 'host,aes', 'host,+aes=on']) t.notRegex(text, cpuModelPattern);
  const offer = { features: ['aes', 'mds-no', 'sgx1', 'vmx-exit-clear-rtit-ctl', 'pcommit'] };
  return each(t, (text) => chooseCpu(cpuRequestOf(text), offer, []).features, [
    ['common', ['aes', 'mds-no']],
    ['host,-aes', offer.features.slice(1)],
    ['x86-64-v1,+aes', ['aes']],
  ]);
});

test('the CPU offers of hosts that are not members are dropped once there are more than 64', async (t) => {
  let isMember = () => true;
  const members = { get: (id) => isMember(id) || undefined };
  const offers = openCpuOffers({ ...(await openParts()), members });
  for (members.self = 0; members.self < 67; members.self++) await offers.publish({ vendor: 'old' });
  const storedAfter = async (strangers, offer) => {
    isMember = (id) => id >= strangers;
    await offers.publish(offer);
    isMember = () => true;
    return (await offers.list()).map(({ hostIds }) => hostIds.length);
  };
  await each(t, storedAfter, [
    [64, { vendor: 'new' }, [67, 1]],
    [65, undefined, [2]],
  ]);
});
