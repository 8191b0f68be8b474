/** Servers with a host's devices, on fake hypervisors. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { addressesOf } from '../../../agent/hypervisor/passthrough/device.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeGpu } from '../../fake/device-buses.ts';
import { untilSettled } from '../../fake/idle.ts';
import { boot, clientOf, hostOf, serverBody } from '../calls.ts';
import { callApi, startCloud, untilGone, untilStatus } from '../cloud.ts';

const [first, second] = [1, 2].map((bus) => fakeGpu(bus).map(({ address }) => address));

/** Hosts `a` and `b` have two GPUs each. Only one of `a` is offered, and a server holds it. */
const setUp = async (t) => {
  const cloud = await startCloud(t);
  const addHost = async (name, options = {}) => {
    const devices = [1, 2].flatMap(fakeGpu);
    return { ...(await cloud.addHost(name, { hasFabric: true, devices, ...options })), devices };
  };
  const [a, b, api] = [await addHost('a'), await addHost('b'), await addHost('api')];
  const admin = clientOf(api, 93, 'admin:p1');
  for (const count of [1, 2]) {
    const id = `g${count}`;
    await admin.ok('POST', '/flavors', { flavor: { id, name: id, ram: 128, vcpus: 1, disk: 1 } });
    await admin.ok('POST', `/flavors/${id}/os-extra_specs`, {
      extra_specs: { 'shoal:root_disk': 'replicated', 'pci_passthrough:alias': `gpu:${count}` },
    });
  }
  const offer = (host, [address]) => host.compute.devices.offer(address, 'gpu');
  await offer(a, first);
  const create = (status = 'ACTIVE') => boot(api, cloud, { flavorRef: 'g1' }, { status });
  const { id } = await create();
  const act = async (action, status) => {
    // Room that was promised in this millisecond would count twice.
    cloud.skipTime(30_000);
    await admin.ok('POST', `/servers/${id}/action`, action);
    return untilStatus(api, id, status, 'admin');
  };
  const refusal = async (action) =>
    (await admin.call('POST', `/servers/${id}/action`, action)).body.badRequest.message;
  const held = (host, serverId = id) =>
    addressesOf(host.hypervisor.disk.get(serverId).definition.passedDevices ?? []);
  const untilFree = (host, count) =>
    untilSettled(`${count} free`, () => host.compute.vitals().drivers[0].devices.free.length === count);
  return { cloud, addHost, a, b, api, admin, id, offer, create, act, refusal, held, untilFree };
};

const problemOf = (host) => host.compute.findings().find(({ code }) => code === 'DEVICE_UNUSABLE')?.text;

test('each server gets a whole group of its own, and holds it until it is deleted', async (t) => {
  const { a, api, admin, id, offer, create, act, held, untilFree } = await setUp(t);
  await act({ 'os-stop': null }, 'SHUTOFF');
  t.regex((await create('ERROR')).fault.message, /3 of 3 hosts lack a free device gpu/);
  await t.throwsAsync(a.compute.devices.withdraw(first[1]), { message: new RegExp(`server ${id} holds it`) });
  await offer(a, second);
  t.deepEqual([held(a), held(a, (await create()).id)], [first, second]);
  await admin.ok('DELETE', `/servers/${id}`);
  await untilGone(api, id);
  await untilFree(a, 1);
  await a.compute.devices.withdraw('01:00.0');
  t.like(await a.compute.devices.list(), [{ offeredAs: null }, { offeredAs: null }, { offeredAs: 'gpu' }]);
});

test('a server with a device neither migrates live nor suspends, and upkeep says so beforehand', async (t) => {
  const { a, b, api, offer, refusal } = await setUp(t);
  await offer(b, first);
  t.regex(await refusal({ 'os-migrateLive': { host: null, block_migration: 'auto' } }), /device gpu.*cold/);
  t.regex(await refusal({ suspend: null }), /device gpu.*shelve/);
  t.deepEqual(await api.compute.upkeep.pinnedOn(a.id), [
    { name: 'one', reason: 'it has the device gpu of its host' },
  ]);
  t.like(await api.compute.serversOn(a.id), [{ devices: ['gpu'] }]);
  t.deepEqual((await api.compute.rebalancer.plan()).notes, ['"one" stays on a: it has the device gpu']);
});

test('a cold migration and an unshelve need a free device, and a revert finds the old one', async (t) => {
  const { a, b, offer, act, refusal, held, untilFree } = await setUp(t);
  t.regex(await refusal({ migrate: null }), /lack a free device gpu/);
  await offer(b, second);
  await act({ migrate: null }, 'VERIFY_RESIZE');
  t.deepEqual([held(a), held(b)], [first, second]);
  t.is(hostOf(await act({ revertResize: null }, 'ACTIVE')), 'a');
  await act({ shelve: null }, 'SHELVED_OFFLOADED');
  await Promise.all([untilFree(a, 1), untilFree(b, 1)]);
  await a.compute.devices.withdraw(first[0]);
  t.is(hostOf(await act({ unshelve: null }, 'ACTIVE')), 'b');
});

test('a resize on one host claims enough devices for either flavor', async (t) => {
  const { a, offer, act, refusal, held, untilFree } = await setUp(t);
  t.regex(await refusal({ resize: { flavorRef: 'g2' } }), /too few devices gpu are free/);
  await offer(a, second);
  await act({ resize: { flavorRef: 'g2' } }, 'VERIFY_RESIZE');
  t.deepEqual(held(a), [...first, ...second]);
  await act({ confirmResize: null }, 'ACTIVE');
  await act({ resize: { flavorRef: 'g1' } }, 'VERIFY_RESIZE');
  t.deepEqual(held(a), first);
  await t.throwsAsync(a.compute.devices.withdraw(second[0]), { message: /revert a resize/ });
  await act({ confirmResize: null }, 'ACTIVE');
  await untilFree(a, 1);
});

test('a server with local disks is resized away from its device, to a host that has none', async (t) => {
  const { cloud, a, api, admin, offer } = await setUp(t);
  await offer(a, second);
  await admin.ok('POST', '/flavors/g1/os-extra_specs', { extra_specs: { 'shoal:root_disk': 'local' } });
  await admin.ok('DELETE', '/flavors/g2/os-extra_specs/pci_passthrough:alias');
  cloud.skipTime(30_000);
  const { id } = await boot(api, cloud, { flavorRef: 'g1' });
  await admin.ok('POST', `/servers/${id}/action`, { resize: { flavorRef: 'g2' } });
  t.not(hostOf(await untilStatus(api, id, 'VERIFY_RESIZE', 'admin')), 'a');
});

test('a server with local disks gets the device of the host that it migrates to', async (t) => {
  const { cloud, a, b, api, admin, offer, held } = await setUp(t);
  await offer(a, second);
  await admin.ok('POST', '/flavors/g1/os-extra_specs', { extra_specs: { 'shoal:root_disk': 'local' } });
  cloud.skipTime(30_000);
  const { id } = await boot(api, cloud, { flavorRef: 'g1' });
  await offer(b, first);
  await admin.ok('POST', `/servers/${id}/action`, { migrate: null });
  await untilStatus(api, id, 'VERIFY_RESIZE');
  t.deepEqual(held(b, id), first);
});

test('on one host, servers are resized away from a device that they have never had', async (t) => {
  const cloud = await startCloud(t);
  const host = await cloud.addHost('a');
  const admin = clientOf(host, 93, 'admin:p1');
  const servers = [await boot(host, cloud), await boot(host, cloud)];
  for (const { id } of servers) {
    // As a resize by 0.10.0 leaves it.
    await cloud.records.servers.change('p1', id, (server) => ({
      ...server,
      flavor: { ...server.flavor, id: 'g1', extraSpecs: { 'pci_passthrough:alias': 'gpu:1' } },
    }));
    await admin.ok('POST', `/servers/${id}/action`, { 'os-stop': null });
    await untilStatus(host, id, 'SHUTOFF');
  }
  for (const { id } of servers) {
    await admin.ok('POST', `/servers/${id}/action`, { resize: { flavorRef: '42' } });
    t.is((await untilStatus(host, id, 'VERIFY_RESIZE')).flavor.id, '42');
  }
});

test('a failover waits for a host with a free device', async (t) => {
  const { cloud, a, b, id, offer, held } = await setUp(t);
  t.true(a.compute.findings().some(({ code }) => code === 'FAILOVER_NO_ROOM'));
  await a.kill();
  const problem = async () => (await cloud.records.servers.get('p1', id)).move?.problem;
  t.regex(await cloud.expireLeasesUntil('it waits', problem), /lack a free device gpu/);
  await offer(b, second);
  await cloud.expireLeasesUntil('it runs', () => b.hypervisor.disk.get(id)?.power === 'running');
  t.deepEqual(held(b), second);
});

test('a device with a new address is reported, and can be replaced under its stopped server', async (t) => {
  const { cloud, a, offer, act, held } = await setUp(t);
  a.devices.splice(0, 2);
  t.regex(await cloud.fastForwardUntil('a finding', () => problemOf(a)), /no device at 0000:01:00.0/);
  await t.throwsAsync(a.compute.devices.withdraw(first[0]), { message: /Stop that first/ });
  await act({ 'os-stop': null }, 'SHUTOFF');
  await a.compute.devices.withdraw(first[0]);
  t.regex(problemOf(a), /needs a device gpu to start/);
  await offer(a, second);
  await act({ 'os-start': null }, 'ACTIVE');
  t.deepEqual([held(a), problemOf(a)], [second, undefined]);
});

test("offers and holders outlive the host's database, and a damaged file of offers stops no agent", async (t) => {
  const { addHost, a, id } = await setUp(t);
  await a.kill();
  const again = await addHost('a', { hypervisor: a.hypervisor });
  t.like(await again.compute.devices.list(), [{ offeredAs: 'gpu', serverId: id }]);
  await again.kill();
  writeFileSync(join(a.directory, 'devices.json'), '{"format":1,"offers":[{}]}');
  const damaged = await addHost('a', { hypervisor: a.hypervisor });
  t.regex(await untilSettled('a finding', () => problemOf(damaged)), /needs a device gpu/);
});

test('a copy runs without the device and says so, until it is resized to its own flavor', async (t) => {
  const { b, api, admin, id, offer, held } = await setUp(t);
  const post = async (path, body) =>
    (await callApi(`${api.url}/cluster/v1/servers/${id}/${path}`, 'POST', { body })).body;
  const copy = await post('rewind', { to: (await post('restore-points', {})).id, as: 'copy' });
  t.regex(JSON.stringify(copy), /It runs without the device gpu, until it is resized to flavor g1/);
  await untilStatus(api, copy.id, 'ACTIVE');
  await offer(b, first);
  await admin.ok('POST', `/servers/${copy.id}/action`, { resize: { flavorRef: 'g1' } });
  await untilStatus(api, copy.id, 'VERIFY_RESIZE');
  t.deepEqual(held(b, copy.id), first);
});

test('no server gets a device until all hosts are upgraded', async (t) => {
  const cloud = await startCloud(t);
  const admin = clientOf(await cloud.addHost('a', { formats: fixedFormats(10) }), 93, 'admin:p1');
  await admin.ok('POST', '/flavors/42/os-extra_specs', { extra_specs: { 'pci_passthrough:alias': 'gpu:1' } });
  t.regex(
    (await admin.call('POST', '/servers', serverBody(cloud))).text,
    /Cannot give a server a PCI or USB device/,
  );
});
