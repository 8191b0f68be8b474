/** Rewinding and copying servers and volumes, on fake hypervisors and disks. */

import test from 'ava';
import { newestFirmware } from '../../agent/compute/record/firmware-rows.ts';
import { bootKey } from '../../agent/compute/record/records.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { ShoalError } from '../../proto/error.ts';
import { boot, clientOf } from '../compute/calls.ts';
import { callApi, showServer, startCloud, untilGone } from '../compute/cloud.ts';
import { until } from '../until.ts';
import { openRig } from './rig.ts';

/** `gate.before` runs ahead of each of the host's calls of one method of the disks. */
const gated = (method) => {
  const gate = { before: async (..._call) => {} };
  const through = (part, name) =>
    name === 'disks'
      ? { ...part, [method]: (...call) => gate.before(...call).then(() => part[method](...call)) }
      : part;
  return { gate, through };
};

test('a rewind returns all disks, keeps the present, and leaves a stopped server stopped', async (t) => {
  const { a, ok, call, nova, newServer, writeAll, readAll, take, timeline, reaches } = await openRig(t);
  const { id, path } = await newServer();
  await writeAll(id, 'old');
  const point = await take(path);
  await writeAll(id, 'new');
  t.regex((await call('POST', `${path}/rewind`, { to: '1h ago' })).text, /its oldest point is of/);
  t.is((await call('POST', `${path}/rewind`, { to: 'some time ago' })).status, 400);
  const rewound = await ok('POST', `${path}/rewind`, { to: point.takenAt.replace(/\.\d+/, '') });
  t.like(rewound, { id, point, notes: [] });
  await reaches(id, 'ACTIVE');
  t.deepEqual(await readAll(id), ['old', 'old']);
  t.like(a.hypervisor.disk.get(id), { power: 'running', starts: 2 });
  t.like((await nova.get(`${path}/os-instance-actions`)).instanceActions[0], {
    action: 'rewind',
    message: null,
  });
  t.like(await timeline(path), {
    usedBytes: 2 * 4096,
    points: [point, { id: rewound.undoPointId, kind: 'undo' }],
  });

  await nova.act(id, { 'os-stop': null });
  await reaches(id, 'SHUTOFF');
  await ok('POST', `${path}/rewind`, { to: rewound.undoPointId });
  await reaches(id, 'SHUTOFF');
  t.deepEqual(await readAll(id), ['new', 'new']);

  await nova.act(id, { lock: null });
  for (const request of [
    ['POST', `${path}/rewind`, { to: 'now' }],
    ['DELETE', `${path}/restore-points/${point.id}`],
    ['PUT', `${path}/rewind-policy`, { policy: 'off' }],
  ])
    t.regex((await call(...request)).text, /is locked/);
  await nova.act(id, { unlock: null });
  await nova.act(id, { shelve: null });
  await reaches(id, 'SHELVED_OFFLOADED');
  t.regex((await call('POST', `${path}/rewind`, { to: 'now' })).text, /vm_state shelved_offloaded/);
});

test('a rewind crosses a rebuild and a grown volume, and brings back the image and the UEFI variables', async (t) => {
  const rig = await openRig(t);
  const { cloud, a, ok, nova, writeAll, readAll, take, reaches, record } = rig;
  const first = await cloud.addImage(
    { properties: { hw_firmware_type: 'uefi', hw_tpm_version: '2.0' } },
    Buffer.from('first'),
  );
  const { id, path, volumeId } = await rig.newServer({ imageRef: first.id });
  a.hypervisor.disk.get(id).firmware = Buffer.from('old variables');
  a.hypervisor.disk.get(id).tpmState = Buffer.from('old TPM');
  await cloud.fastForwardUntil('the variables are saved', () => newestFirmware(cloud.records, id));
  await writeAll(id, 'old');
  const point = await take(path);
  await nova.act(id, { rebuild: { imageRef: cloud.image.id } });
  await reaches(id, 'ACTIVE');
  a.hypervisor.disk.get(id).firmware = Buffer.from('new variables');
  a.hypervisor.disk.get(id).tpmState = Buffer.from('new TPM');
  await callApi(`${a.url}/volume/v3/volumes/${volumeId}/action`, 'POST', {
    body: { 'os-extend': { new_size: 2 } },
    headers: { 'openstack-api-version': 'volume 3.42' },
  });
  await until('the new size', async () => (await record(id)).disks.at(-1).sizeBytes === 2 ** 31);
  await writeAll(id, 'new');
  const { undoPointId } = await ok('POST', `${path}/rewind`, { to: point.id });
  t.is((await reaches(id, 'ACTIVE')).image.id, first.id);
  t.deepEqual(await readAll(id), ['old', 'old']);
  t.is(String(a.hypervisor.disk.get(id).firmware), 'old variables');
  t.is(String(a.hypervisor.disk.get(id).tpmState), 'old TPM');
  await ok('POST', `${path}/rewind`, { to: undoPointId });
  t.is((await reaches(id, 'ACTIVE')).image.id, cloud.image.id);
  t.deepEqual(await readAll(id), ['new', 'new']);
});

test('volumes that came or went are left alone, and no point reaches another project', async (t) => {
  const rig = await openRig(t, { isScheduling: false });
  const { api, ok, call, writeAll, readAll, take, reaches, read, write, diskOf } = rig;
  const { id, path, volumeId } = await rig.newServer();
  const foreign = await rig.newVolume('member:p2');
  await rig.attach(id, foreign, clientOf(api, 93, 'admin:p1'));
  await writeAll(id, 'old');
  const [point, ofVolume] = [await take(path), await take(`/volumes/${volumeId}`)];
  t.false(
    rig
      .storedPoints()
      .join()
      .includes(await diskOf(foreign)),
  );
  await rig.detach(id, volumeId);
  await rig.transfer(volumeId, 'member:p2');
  await writeAll(id, 'new');
  write(await diskOf(volumeId), 'theirs');

  const copy = await ok('POST', `${path}/rewind`, { to: point.id, as: 'copy' });
  t.regex(copy.notes.join(), new RegExp(`${volumeId} was deleted or transferred`));
  t.deepEqual(await readAll(copy.id), ['old']);
  await rig.attach(id, volumeId, clientOf(api, 93, 'admin:p1'));
  t.is((await ok('POST', `${path}/rewind`, { to: point.id })).notes.length, 2);
  await reaches(id, 'ACTIVE');
  t.deepEqual(await readAll(id), ['old', 'new', 'theirs']);
  for (const token of ['member:p1', 'member:p2'])
    t.is(
      (await call('POST', `/volumes/${volumeId}/rewind`, { to: ofVolume.id, as: 'x' }, token)).status,
      404,
    );
  t.is((await call('GET', `${path}/restore-points`, undefined, 'member:p2')).status, 404);

  api.rewind.start();
  const given = await diskOf(volumeId);
  await rig.passUntil('its points are gone', () => !rig.storedPoints().join().includes(given));
  t.is(read(given), 'theirs');
});

test('a copy has its own disks, volumes and ports, and counts against the quotas', async (t) => {
  const rig = await openRig(t);
  const { cloud, api, ok, call, nova, writeAll, readAll, take, reaches } = rig;
  const neutron = async (kind, fields) =>
    (await callApi(`${api.url}/network/v2.0/${kind}s`, 'POST', { body: { [kind]: fields } })).body[kind].id;
  const uuid = await neutron('network', {});
  await neutron('subnet', { network_id: uuid, ip_version: 4, cidr: '10.0.0.0/24' });
  const closed = await neutron('port', { network_id: uuid, security_groups: [] });
  const iso = await cloud.addImage(
    { diskFormat: 'iso', properties: { hw_tpm_version: '2.0' } },
    Buffer.from('cd'),
  );
  const { id, path } = await rig.newServer({
    imageRef: iso.id,
    networks: [{ uuid }, { port: closed }],
    config_drive: true,
    user_data: btoa('format everything'),
  });
  await cloud.deleteImage(iso.id);
  rig.a.hypervisor.guestStores(id, 'tpmState', 'sealed');
  await until('the TPM is saved', () => newestFirmware(cloud.records, id));
  await writeAll(id, 'old');
  await take(path);
  await writeAll(id, 'new');
  const before = cloud.disks.stored();
  const limit = (quota_set) => clientOf(api, 93, 'admin:p1').ok('PUT', '/os-quota-sets/p1', { quota_set });
  await limit({ instances: 1 });
  t.is((await call('POST', `${path}/rewind`, { to: 'now', as: 'copy' })).status, 403);
  await limit({ instances: 2 });
  await rig.cinder('PUT', '/os-quota-sets/p1', { quota_set: { volumes: 1 } }, 'admin:p1');
  t.is((await call('POST', `${path}/rewind`, { to: 'now', as: 'copy' })).status, 403);
  await rig.cinder('PUT', '/os-quota-sets/p1', { quota_set: { volumes: 2 } }, 'admin:p1');

  const copy = await ok('POST', `${path}/rewind`, { to: 'now', as: 'copy' }, 'admin:other');
  t.like(await reaches(copy.id, 'ACTIVE'), { name: 'copy', tenant_id: 'p1' });
  t.is(String(rig.a.hypervisor.disk.get(copy.id).tpmState), 'sealed');
  t.deepEqual(
    [await readAll(copy.id), await readAll(id)],
    [
      ['old', 'old'],
      ['new', 'new'],
    ],
  );
  for (const each of [id, copy.id]) t.is((await rig.record(each)).disks[1].device, '/dev/vdc');
  const portsOf = async (each) =>
    (await api.network.ports.ofDevice(each)).sort(
      (a, b) => b.securityGroupIds.length - a.securityGroupIds.length,
    );
  const [[own], [other, otherClosed]] = await Promise.all([id, copy.id].map(portsOf));
  t.deepEqual([other.securityGroupIds, otherClosed.securityGroupIds], [own.securityGroupIds, []]);
  t.like((await nova.ok('GET', `/servers/${copy.id}/os-instance-actions`)).instanceActions, [
    { action: 'create' },
  ]);
  t.is(own.networkId, other.networkId);
  t.notDeepEqual(own.fixedIps, other.fixedIps);
  t.is((await cloud.records.boots.get(copy.id, 'boot')).userData, null);
  await nova.ok('DELETE', `/servers/${copy.id}`);
  await untilGone(api, copy.id);
  await until('its disks are gone', () => cloud.disks.stored().length === before.length);
});

test('while a host would show a copy a new instance id, the copy gets no user data and cannot be stopped', async (t) => {
  const { cloud, api, newServer, record } = await openRig(t, { formats: fixedFormats(9) });
  const { id } = await newServer({ user_data: btoa('format everything') });
  const { server: saved, disks } = await api.rewind.captures.captureServer(id, 'run');
  const caller = { projectId: 'p1', userId: saved.record.userId, isAdmin: false };
  const copy = { id: crypto.randomUUID(), name: 'copy', saved, disks };
  const { createCopy } = api.compute.rewinds;
  await t.throwsAsync(createCopy(caller, { ...copy, keepsStopped: true }), { message: /format 10/ });
  await createCopy(caller, copy);
  t.is((await cloud.records.boots.get(copy.id, 'boot')).userData, null);
  t.notRegex(JSON.stringify(await record(copy.id)), /guestUuid|serial/);
});

test('the next host finishes a rewind that stopped between two disks, and the old one can undo nothing', async (t) => {
  const { gate, through } = gated('revert');
  const rig = await openRig(t, { through });
  const { cloud, a, ok, call, writeAll, readAll, take, reaches } = rig;
  const { id, path } = await rig.newServer();
  await writeAll(id, 'old');
  const point = await take(path);
  await writeAll(id, 'new');
  const [stuck, wake] = [Promise.withResolvers(), Promise.withResolvers()];
  t.teardown(wake.resolve);
  gate.before = async ({ diskId }) => {
    if (!diskId.startsWith('volume-')) return;
    stuck.resolve();
    await wake.promise;
  };
  const { undoPointId } = await ok('POST', `${path}/rewind`, { to: point.id });
  await stuck.promise;
  t.deepEqual(await readAll(id), ['old', 'new']);
  for (const pointId of [point.id, undoPointId])
    t.is((await call('DELETE', `${path}/restore-points/${pointId}`)).status, 409);
  t.regex((await call('POST', `${path}/restore-points`, {})).text, /its disks are being changed/);

  const b = await cloud.addHost('b', { hasFabric: true });
  const killed = a.kill();
  await cloud.expireLeasesUntil('the failover', async () => b.hypervisor.disk.get(id)?.power === 'running');
  await reaches(id, 'ACTIVE');
  t.is(b.hypervisor.disk.get(id).starts, 1);
  t.deepEqual(await readAll(id), ['old', 'old']);
  await rig.nova.act(id, { 'os-stop': null });
  await reaches(id, 'SHUTOFF');
  await ok('POST', `${path}/rewind`, { to: undoPointId });
  await reaches(id, 'SHUTOFF');
  wake.resolve();
  await killed;
  t.deepEqual(await readAll(id), ['new', 'new']);
});

test('a rewind that fails before the first disk changes nothing, and one that fails halfway bars a start', async (t) => {
  const [points, reverts] = [gated('points'), gated('revert')];
  const rig = await openRig(t, {
    through: (part, name) => points.through(reverts.through(part, name), name),
  });
  const { api, ok, nova, writeAll, readAll, take, reaches } = rig;
  const { id, path } = await rig.newServer();
  await writeAll(id, 'old');
  const point = await take(path);
  await writeAll(id, 'new');
  const refuse = () => Promise.reject(new ShoalError('CONFLICT', 'No'));
  points.gate.before = refuse;
  await ok('POST', `${path}/rewind`, { to: point.id });
  await reaches(id, 'ACTIVE');
  t.is((await nova.get(`${path}/os-instance-actions`)).instanceActions[0].message, 'Error');
  t.deepEqual(await readAll(id), ['new', 'new']);

  points.gate.before = async () => {};
  reverts.gate.before = async ({ diskId }) => diskId.startsWith('volume-') && refuse();
  const { undoPointId } = await ok('POST', `${path}/rewind`, { to: point.id });
  await reaches(id, 'ERROR');
  t.regex((await showServer(api, id)).fault.message, /stopped halfway/);
  t.is(await nova.act(id, { reboot: { type: 'HARD' } }), 409);
  await t.throwsAsync(rig.a.rewind.captures.captureServer(id, 'run'), { code: 'CONFLICT' });
  reverts.gate.before = async () => {};
  t.is((await ok('POST', `${path}/rewind`, { to: undoPointId })).undoPointId, null);
  await reaches(id, 'ACTIVE');
  t.deepEqual(await readAll(id), ['new', 'new']);
});

for (const failures of [1, 2])
  test(`after ${failures} failed rebuilds a capture is refused for good, and a rewind brings the server back`, async (t) => {
    const { gate, through } = gated('create');
    const rig = await openRig(t, { through });
    const { a, cloud, ok, nova, writeAll, readAll, take, reaches } = rig;
    const { id, path } = await rig.newServer();
    await writeAll(id, 'old');
    const point = await take(path);
    await writeAll(id, 'new');
    gate.before = () => Promise.reject(new ShoalError('CONFLICT', 'No'));
    const other = await cloud.addImage({ properties: { hw_firmware_type: 'uefi' } }, Buffer.from('other'));
    const guest = async () => {
      const { image, hardware } = await rig.record(id);
      return [image, hardware, (await cloud.records.boots.get(id, bootKey)).image];
    };
    const original = await guest();
    for (let count = 0; count < failures; count++) {
      t.is(await nova.act(id, { rebuild: { imageRef: other.id } }), 202);
      await reaches(id, 'ERROR');
    }
    await t.throwsAsync(a.rewind.captures.captureServer(id, 'run'), { code: 'CONFLICT', message: /halfway/ });

    gate.before = async () => {};
    const { undoPointId } = await ok('POST', `${path}/rewind`, { to: point.id });
    await reaches(id, 'ACTIVE');
    t.deepEqual(await readAll(id), ['old', 'old']);
    t.deepEqual(await guest(), original);
    await take(path);

    await ok('POST', `${path}/rewind`, { to: undoPointId });
    await reaches(id, 'ACTIVE');
    t.deepEqual(await readAll(id), ['new', 'new']);
    t.deepEqual(await guest(), original, 'the undo point has the image and hardware of its disk');
  });

test('a point during which the server was rewound is given up', async (t) => {
  const { gate, through } = gated('points');
  const rig = await openRig(t, { through });
  const { id, path } = await rig.newServer();
  await rig.take(path);
  gate.before = async () => {
    gate.before = async () => {};
    await rig.ok('POST', `${path}/rewind`, { to: 'now' });
    await rig.reaches(id, 'ACTIVE');
  };
  await t.throwsAsync(rig.a.rewind.captures.captureServer(id, 'run'), { code: 'BUSY' });
  t.false(rig.storedPoints().join().includes('backup'));
});

test('a volume is rewound while it is detached, and copied at any time', async (t) => {
  const rig = await openRig(t);
  const { ok, call, cinder, read, write, diskOf, take } = rig;
  const { id, volumeId } = await rig.newServer();
  const path = `/volumes/${volumeId}`;
  const word = async (of = volumeId) => read(await diskOf(of));
  write(await diskOf(volumeId), 'old');
  const point = await take(path);
  write(await diskOf(volumeId), 'new');
  t.regex((await call('POST', `${path}/rewind`, { to: 'now' })).text, /is attached to server/);
  const copy = await ok('POST', `${path}/rewind`, { to: 'now', as: 'copy' });
  t.like((await cinder('GET', `/volumes/${copy.id}`)).volume, { name: 'copy', status: 'available', size: 1 });
  t.is(await word(copy.id), 'old');
  const shared = await take(`/servers/${id}`);
  for (const [to, wanted] of [
    ['now', 'new'],
    [shared.id, 'new'],
    [point.takenAt, 'old'],
  ])
    t.is(await word((await ok('POST', `${path}/rewind`, { to, as: 'copy' })).id), wanted, to);
  await rig.detach(id, volumeId);
  const { undoPointId } = await ok('POST', `${path}/rewind`, { to: point.id });
  t.is(await word(), 'old');
  await ok('POST', `${path}/rewind`, { to: undoPointId });
  t.is(await word(), 'new');
  await cinder('DELETE', path);
  await ok('DELETE', `/servers/${id}/restore-points/${shared.id}`);
  await rig.passUntil('its points are gone', () => rig.storedPoints().length === 0);
});

test('a server with local disks is told of the conversion', async (t) => {
  const cloud = await startCloud(t);
  const host = await cloud.addHost('one');
  const { id } = await boot(host, cloud);
  for (const [method, path, body] of [
    ['POST', 'rewind', { to: 'now' }],
    ['POST', 'restore-points', {}],
    ['PUT', 'rewind-policy', { policy: '1h:1d' }],
  ]) {
    const { status, text } = await callApi(`${host.url}/cluster/v1/servers/${id}/${path}`, method, { body });
    t.is(status, 409);
    t.regex(text, /shoal server convert/);
  }
  const problemWith = async (policy) =>
    (await callApi(`${host.url}/cluster/v1/projects/p1/rewind-policy`, 'PUT', { body: { policy } })).body
      .problem;
  t.regex(await problemWith('1h:1d'), /^1 server gets no points.*shoal server convert/);
  t.is(await problemWith('off'), null);
});
