/** Migration, evacuation and failover through Nova's API, on fake hypervisors and disks. */
import test from 'ava';
import { findingOfEvent } from '../../../agent/cluster/alerts/events.ts';
import { ShoalError } from '../../../proto/error.ts';
import { until } from '../../until.ts';
import { createServer, showServer, startCloud, untilGone, untilStatus } from '../cloud.ts';

const admin = { token: 'admin:p1', headers: { 'openstack-api-version': 'compute 2.80' } };
const small = { vcpus: 8, memoryMiB: 64, diskGiB: 100 };
const liveMigration = { 'os-migrateLive': { host: null, block_migration: 'auto' } };

/** A server on host `a`, with a replicated disk unless `isLocal`, and an API host that has no room. */
const setUp = async (t, { isLocal = false, fields = {}, spare = {} } = {}) => {
  const cloud = await startCloud(t);
  const a = await cloud.addHost('a', { hasFabric: true });
  const api = await cloud.addHost('api', { hasFabric: true, capacity: small });
  const id = await createServer(api, cloud, fields);
  const call = (method, path, body) => api.call(method, `/v2.1${path}`, { ...admin, body });
  const act = (body) => call('POST', `/servers/${id}/action`, body);
  const reaches = (status) => untilStatus(api, id, status);
  const actUntil = async (body, status) => {
    const { status: code, text } = await act(body);
    t.true(code < 300, text);
    return reaches(status);
  };
  await reaches('ACTIVE');
  if (!isLocal) {
    await actUntil({ 'os-stop': null }, 'SHUTOFF');
    await actUntil({ 'shoal-convertDisks': null }, 'SHUTOFF');
    await actUntil({ 'os-start': null }, 'ACTIVE');
  }
  const b = await cloud.addHost('b', { hasFabric: true, ...spare });
  const history = async () =>
    (await call('GET', '/os-migrations')).body.migrations.map(
      (row) => `${row.migration_type} ${row.source_compute} to ${row.dest_compute}: ${row.status}`,
    );
  const guestOn = (host) => host.hypervisor.disk.get(id);
  const record = () => cloud.records.servers.get('p1', id);
  return { cloud, a, b, api, id, call, act, actUntil, reaches, history, guestOn, record };
};

test('live migration: the guest keeps its memory, and its port and disk follow it', async (t) => {
  const { cloud, a, b, id, actUntil, history, guestOn, record } = await setUp(t);
  const { memory } = guestOn(a);
  await actUntil(liveMigration, 'ACTIVE');
  t.like(guestOn(b), { power: 'running', memory, starts: 0 });
  await until('the source lets go', () => !guestOn(a) && a.compute.vitals().machines === 0);
  t.like(await b.network.ports.ofDevice(id), [{ hostId: b.id, targetHostId: null }]);
  t.is((await cloud.disks.get((await record()).disks[0].id)).writer.hostId, b.id);
  await until('the record', async () => String(await history()) === 'live-migration a to b: completed');
});

test('live migration: it shows progress, refuses other actions, and an abort leaves the guest on the source', async (t) => {
  const { a, b, api, id, call, act, reaches, history, guestOn } = await setUp(t);
  const sending = Promise.withResolvers();
  a.hypervisor.onStep = (step) => (step === 'send' ? sending.promise : undefined);
  await act(liveMigration);
  const migration = await until('copying', async () =>
    (await call('GET', `/servers/${id}/migrations`)).body.migrations.find(
      ({ status }) => status === 'running',
    ),
  );
  t.like(migration, { server_uuid: id, dest_compute: 'b', memory_remaining_bytes: 2 });
  t.is((await showServer(api, id)).status, 'MIGRATING');
  for (const body of [liveMigration, { 'os-stop': null }, { migrate: null }])
    t.is((await act(body)).status, 409);
  const path = `/servers/${id}/migrations/${migration.id}`;
  t.is((await call('DELETE', path)).status, 202);
  sending.resolve();
  await reaches('ACTIVE');
  await until('the clean-up', async () => {
    const [{ targetHostId }] = await a.network.ports.ofDevice(id);
    return !guestOn(b) && guestOn(a).power === 'running' && !targetHostId;
  });
  t.deepEqual(await history(), ['live-migration a to b: cancelled']);
  t.deepEqual([(await call('DELETE', path)).status, (await call('GET', path)).status], [400, 404]);
});

test('live migration: a target that cannot take the machine leaves it running where it was', async (t) => {
  const { a, b, actUntil, history, guestOn } = await setUp(t);
  b.hypervisor.onStep = (step) => {
    if (step === 'twin') throw new ShoalError('CONFLICT', 'another CPU');
  };
  await actUntil(liveMigration, 'ACTIVE');
  t.like(guestOn(a), { power: 'running', starts: 2 });
  await until('the record', async () => String(await history()) === 'live-migration a to b: error');
});

test('live migration: if the machine ends on its target, the guest boots there and the action is listed as failed', async (t) => {
  const { b, id, call, actUntil, guestOn } = await setUp(t);
  b.hypervisor.onStep = (step) => {
    if (step !== 'running') return;
    b.hypervisor.onStep = () => undefined;
    guestOn(b).power = 'stopped';
    throw new ShoalError('INTERNAL', 'QEMU has crashed');
  };
  await actUntil(liveMigration, 'ACTIVE');
  t.like(guestOn(b), { power: 'running', starts: 1 });
  const { instanceActions } = (await call('GET', `/servers/${id}/os-instance-actions`)).body;
  t.like(instanceActions[0], { action: 'live-migration', message: 'Error' });
});

test('a hard reboot starts a server whose host has lost the machine, from its replicated disk', async (t) => {
  const { a, id, actUntil, guestOn } = await setUp(t);
  a.hypervisor.disk.delete(id);
  await actUntil({ reboot: { type: 'HARD' } }, 'ACTIVE');
  t.is(guestOn(a).power, 'running');
});

test('bad requests to move a server change nothing', async (t) => {
  const { api, id, act, history, record } = await setUp(t, { isLocal: true });
  const before = (await record()).updatedAtMs;
  const refusals = [
    [liveMigration, 400, /local disks/],
    [{ 'os-migrateLive': { host: null, block_migration: true } }, 400, /Block migration/],
    [{ migrate: { host: 'nowhere' } }, 400, /could not be found/],
    [{ migrate: { host: 'a' } }, 400, /current host/],
    [{ migrate: { host: 'api' } }, 400, /No valid host.*lack memory/],
    [{ evacuate: {} }, 400, /still in use/],
    [{ confirmResize: null }, 409, /vm_state active/],
    [{ revertResize: null }, 409, /vm_state active/],
    [{ 'shoal-convertDisks': null }, 409, /vm_state active/],
  ];
  for (const [body, status, message] of refusals) {
    const answer = await act(body);
    t.is(answer.status, status, answer.text);
    t.regex(answer.text, message);
  }
  t.is((await api.call('POST', `/v2.1/servers/${id}/action`, { body: { migrate: null } })).status, 403);
  t.like(await record(), { updatedAtMs: before, taskState: null });
  t.deepEqual(await history(), []);
});

test('cold migration: a local disk is copied, a revert goes back to the old one, and a confirmation drops it', async (t) => {
  const { a, b, call, actUntil, history, guestOn } = await setUp(t, { isLocal: true });
  const [diskId] = Object.keys(guestOn(a).files);
  guestOn(a).files[diskId] = 'written on a';
  await actUntil({ migrate: null }, 'VERIFY_RESIZE');
  t.like(guestOn(b), { power: 'running', files: { [diskId]: 'written on a' } });
  t.is(guestOn(a).power, 'stopped');
  t.deepEqual(await history(), ['migration a to b: finished']);
  guestOn(b).files[diskId] = 'written on b';
  await actUntil({ revertResize: null }, 'ACTIVE');
  t.like(guestOn(a), { power: 'running', files: { [diskId]: 'written on a' } });
  await until('b lets go', () => !guestOn(b));

  await actUntil({ 'os-stop': null }, 'SHUTOFF');
  await actUntil({ migrate: { host: 'b' } }, 'VERIFY_RESIZE');
  await actUntil({ confirmResize: null }, 'SHUTOFF');
  await until('a lets go', () => !guestOn(a) && a.compute.vitals().machines === 0);
  t.like(guestOn(b), { power: 'stopped', files: { [diskId]: 'written on a' } });
  t.deepEqual(await history(), ['migration a to b: confirmed', 'migration a to b: reverted']);
  const list = async (query) => (await call('GET', `/os-migrations?${query}`)).body;
  const { migrations, migrations_links } = await list('limit=1');
  t.regex(migrations_links[0].href, new RegExp(`marker=${migrations[0].uuid}`));
  for (const query of [`marker=${migrations[0].uuid}`, 'status=reverted&host=b'])
    t.deepEqual(
      (await list(query)).migrations.map(({ status }) => status),
      ['reverted'],
    );
  for (const query of ['marker=none', 'limit=-1', 'changes-since=soon'])
    t.is((await list(query)).badRequest.code, 400);
});

test('failover: without room the server says so, starts when there is some, and the old host discards its copy', async (t) => {
  const { cloud, a, api, id, reaches, history, guestOn } = await setUp(t, { spare: { capacity: small } });
  t.deepEqual(
    a.compute.findings().map(({ text }) => text),
    ['If it fails, the other hosts have no room for 1 of its servers'],
  );
  await a.kill();
  await cloud.expireLeasesUntil('no room', async () => (await showServer(api, id)).status === 'ERROR');
  t.regex((await showServer(api, id)).fault.message, /No valid host.*lack memory.*as soon as/);
  const c = await cloud.addHost('c', { hasFabric: true });
  await cloud.expireLeasesUntil('the failover', async () => guestOn(c)?.power === 'running');
  t.is((await reaches('ACTIVE')).fault, undefined);
  t.like(await c.network.ports.ofDevice(id), [{ hostId: c.id }]);
  await until('the record', async () => String(await history()) === 'evacuation a to c: done');
  t.deepEqual(
    cloud.events
      .flatMap((event) => findingOfEvent(event) ?? [])
      .map(({ code, subject }) => [code, subject.id]),
    [
      ['SERVER_FAILOVER', id],
      ['SERVER_FAILOVER_BLOCKED', id],
    ],
  );
  await cloud.addHost('a', { hypervisor: a.hypervisor, keyValue: a.keyValue, directory: a.directory });
  await until('the old copy is gone', () => !guestOn(a));
  await api.call('DELETE', `/v2.1/servers/${id}`);
  await untilGone(api, id);
});

test('failover: a server stays in its zone', async (t) => {
  const setting = { fields: { availability_zone: 'zone-1' }, spare: { zone: 'zone-2' } };
  const { cloud, a, api, id } = await setUp(t, setting);
  await a.kill();
  await cloud.expireLeasesUntil('no room', async () => (await showServer(api, id)).status === 'ERROR');
  t.regex((await showServer(api, id)).fault.message, /another zone/);
});

for (const [name, setting] of Object.entries({
  'that has opted out': { fields: { metadata: { 'shoal:failover': 'false' } } },
  'with a local disk': { isLocal: true },
}))
  test(`evacuation: a server ${name} stays on its dead host until an administrator moves it`, async (t) => {
    const { cloud, a, b, api, id, act, reaches, guestOn } = await setUp(t, setting);
    await a.kill();
    let passes = 0;
    await cloud.expireLeasesUntil('the lease has long expired', async () => ++passes > 13);
    t.is((await showServer(api, id)).status, 'UNKNOWN');
    t.is((await act({ evacuate: { host: 'b' } })).status, 200);
    await cloud.expireLeasesUntil('the evacuation', async () => guestOn(b)?.power === 'running');
    await reaches('ACTIVE');
  });

for (const state of ['intact', 'damaged'])
  test(`evacuation: an agent that returns ends the guest that has outlived it, whose definition is ${state}`, async (t) => {
    const { cloud, a, b, act, guestOn } = await setUp(t, { isLocal: true });
    await a.kill();
    t.is((await act({ evacuate: { host: 'b' } })).status, 200);
    await cloud.expireLeasesUntil('the evacuation', async () => guestOn(b)?.power === 'running');
    t.is(guestOn(a).power, 'running');
    const unreadable = () => Promise.reject(new ShoalError('DAMAGED', 'It fails its checksum'));
    if (state === 'damaged') Object.assign(a.hypervisor, { power: unreadable, definition: unreadable });
    await cloud.addHost('a', { hypervisor: a.hypervisor, keyValue: a.keyValue, directory: a.directory });
    await until('the old copy is gone', () => !guestOn(a), 10_000);
    t.is(guestOn(b).power, 'running');
  });

test('drain: a running server leaves live', async (t) => {
  const { cloud, a, b, guestOn } = await setUp(t);
  const { memory } = guestOn(a);
  cloud.setState(a.id, 'draining');
  await until('the move', () => guestOn(b)?.power === 'running' && !guestOn(a));
  t.is(guestOn(b).memory, memory);
});

test('a full cluster keeps the guest paused and says why, and a lost disk reboots it', async (t) => {
  const { cloud, a, guestOn, record } = await setUp(t);
  const [disks, diskId] = [cloud.disks.onHost(a.id), (await record()).disks[0].id];
  guestOn(a).power = 'paused';
  disks.setState(diskId, 'full');
  let passes = 0;
  await cloud.fastForwardUntil('several looks', async () => ++passes > 5);
  t.is(guestOn(a).power, 'paused');
  t.regex(a.compute.findings()[0].text, /is paused until there is room/);
  disks.setState(diskId, 'serving');
  await until('the guest resumes', () => guestOn(a).power === 'running');
  t.deepEqual([a.compute.findings(), guestOn(a).starts], [[], 2]);
  disks.setState(diskId, 'lost');
  await until('the reboot', () => guestOn(a).starts === 3 && disks.exports()[0].state === 'serving');
});

test('a start that meets a lost export or a full cluster is tried again', async (t) => {
  const { cloud, a, act, reaches, guestOn } = await setUp(t);
  const disks = cloud.disks.onHost(a.id);
  const { export: serve } = disks;
  const failures = ['CONFLICT', 'DISK_FULL'];
  disks.export = async (request) => {
    const code = failures.shift();
    if (code === 'CONFLICT') disks.setState(request.diskId, 'lost');
    if (code) throw new ShoalError(code, 'Cannot export');
    return serve(request);
  };
  await act({ reboot: { type: 'HARD' } });
  await cloud.fastForwardUntil('the start', async () => guestOn(a).starts === 3);
  await reaches('ACTIVE');
});
