import test from 'ava';
import { ShoalError } from '../../proto/error.ts';
import { until } from '../until.ts';
import { boot, clientOf, hostOf, serverBody } from './calls.ts';
import { callApi, startCloud, untilGone, untilStatus } from './cloud.ts';

const withServer = async (t, names = ['one'], fieldsOf = (_cloud) => ({})) => {
  const cloud = await startCloud(t);
  const hosts = {};
  for (const name of names) hosts[name] = await cloud.addHost(name);
  const host = hosts[names[0]];
  const [user, admin] = [clientOf(host), clientOf(host, 93, 'admin')];
  const server = await boot(host, cloud, fieldsOf(cloud));
  const { id } = server;
  const act = async (action, status) => {
    const answer = await user.ok('POST', `/servers/${id}/action`, action);
    return { answer, server: await untilStatus(host, id, status, 'admin') };
  };
  const machine = (name = hostOf(server)) => hosts[name].hypervisor.disk.get(id);
  const disks = async () => (await cloud.records.servers.get('p1', id)).disks;
  return { cloud, host, hosts, user, admin, server, id, act, machine, disks };
};

const fromVolume = (cloud) => ({
  imageRef: '',
  block_device_mapping_v2: [
    { source_type: 'image', uuid: cloud.image.id, destination_type: 'volume', volume_size: 1, boot_index: 0 },
  ],
});

test('rebuild: the root disk and the config drive are new, and a stopped server stays stopped', async (t) => {
  const { cloud, act, machine } = await withServer(t);
  const image = await cloud.addImage({ properties: { hw_firmware_type: 'uefi' } }, Buffer.from('another'));
  machine().files.root = 'old data';
  const user_data = Buffer.from('#!/bin/sh\necho rebuilt').toString('base64');
  const { answer, server } = await act(
    { rebuild: { imageRef: image.id, name: 'new', hostname: 'fresh', user_data } },
    'ACTIVE',
  );
  t.like(answer.server, { name: 'new', user_data, key_name: null });
  t.is(server.image.id, image.id);
  t.deepEqual([Object.values(machine().files), machine().definition.hardware], [[''], { firmware: 'uefi' }]);
  t.regex(machine().console, /ready \S+ fresh\n.*user-data: rebuilt/);
  await act({ 'os-stop': null }, 'SHUTOFF');
  await act({ rebuild: { imageRef: cloud.image.id } }, 'SHUTOFF');
  t.is(machine().starts, 2);
});

test('rebuild: a root volume is overwritten only from 2.93 on', async (t) => {
  const { cloud, host, id, act, disks } = await withServer(t, ['one'], fromVolume);
  const [before, stored] = [await disks(), cloud.disks.stored()];
  const rebuild = { imageRef: (await cloud.addImage({}, Buffer.from('another'))).id };
  t.is(await clientOf(host, 92).act(id, { rebuild }), 400);
  await act({ rebuild }, 'ACTIVE');
  t.deepEqual([await disks(), cloud.disks.stored()], [before, stored]);
  const { volume } = (await callApi(`${host.url}/volume/v3/volumes/${before[0].volumeId}`, 'GET')).body;
  t.like(volume, { status: 'in-use', volume_image_metadata: { image_id: rebuild.imageRef } });
});

test('resize: it counts against the quota, and can be reverted or confirmed', async (t) => {
  const { user, admin, id, act, machine } = await withServer(t);
  await admin.ok('PUT', '/os-quota-sets/p1', { quota_set: { ram: 200 } });
  t.deepEqual(
    [await user.act(id, { resize: { flavorRef: '42' } }), await user.act(id, { resize: { flavorRef: '1' } })],
    [400, 403],
  );
  await act({ resize: { flavorRef: '84' } }, 'VERIFY_RESIZE');
  t.is(machine().definition.memoryMiB, 192);
  t.is((await act({ revertResize: null }, 'ACTIVE')).server.flavor.id, '42');
  await act({ resize: { flavorRef: '84' } }, 'VERIFY_RESIZE');
  t.is((await act({ confirmResize: null }, 'ACTIVE')).server.flavor.id, '84');
});

test('snapshot: the image gets the disk, backups rotate, and a failure leaves no image', async (t) => {
  const { cloud, host, user, id, act, machine } = await withServer(t);
  machine().files.root = 'data';
  const { answer } = await act({ createImage: { name: 'copy', metadata: { image_type: 'mine' } } }, 'ACTIVE');
  t.like(await cloud.images.find(answer.image_id), {
    status: 'active',
    data: { bytes: 4 },
    properties: { image_type: 'mine', instance_uuid: id },
  });
  for (const name of ['b1', 'b2', 'b3'])
    await act({ createBackup: { name, backup_type: 'daily', rotation: 2 } }, 'ACTIVE');
  host.hypervisor.onStep = (step) => {
    if (step === 'export') throw new ShoalError('DISK_FULL', 'no room');
  };
  await act({ createBackup: { name: 'b4', backup_type: 'daily', rotation: 1 } }, 'ACTIVE');
  const { images } = await clientOf(host, 35).get(`/images?server=${id}`);
  t.deepEqual(images.map(({ name }) => name).sort(), ['b2', 'b3', 'copy']);
  await until(
    'it has failed',
    async () => (await user.get(`/servers/${id}/os-instance-actions`)).instanceActions[0].message === 'Error',
  );
});

test('snapshot: that of a volume-backed server boots from snapshots of its volumes', async (t) => {
  const { cloud, host, act } = await withServer(t, ['one'], fromVolume);
  const { answer } = await act({ createImage: { name: 'copy' } }, 'ACTIVE');
  const copy = await boot(host, cloud, { imageRef: answer.image_id });
  const [{ id }] = copy['os-extended-volumes:volumes_attached'];
  const { volume } = (await callApi(`${host.url}/volume/v3/volumes/${id}`, 'GET')).body;
  t.regex(volume.snapshot_id, /^[0-9a-f-]{36}$/);
  t.is(copy.image, '');
});

test('rescue and suspend: the server gets back its disk and its memory', async (t) => {
  const { user, id, act, machine } = await withServer(t);
  machine().files.root = 'data';
  await act({ rescue: { adminPass: 'secret' } }, 'RESCUE');
  t.deepEqual(
    machine().definition.disks.map((disk) => machine().files[disk.id]),
    ['', 'data'],
  );
  t.true(machine().drive.includes('"admin_pass":"secret"'));
  t.is(await user.act(id, { reboot: { type: 'HARD' } }), 409);
  await act({ unrescue: null }, 'ACTIVE');
  t.deepEqual(machine().files, { root: 'data' });
  const { memory } = machine();
  await act({ suspend: null }, 'SUSPENDED');
  t.deepEqual([machine().power, await user.act(id, { 'os-start': null })], ['stopped', 409]);
  await act({ resume: null }, 'ACTIVE');
  t.like(machine(), { memory, power: 'running' });
});

test('resume: without its saved memory the guest boots, and the action is listed as failed', async (t) => {
  const { user, id, act, machine } = await withServer(t);
  for (const isLost of [false, true]) {
    await act({ suspend: null }, 'SUSPENDED');
    if (isLost) machine().isSuspended = false;
    await act({ resume: null }, 'ACTIVE');
  }
  const { instanceActions } = await user.ok('GET', `/servers/${id}/os-instance-actions`);
  t.deepEqual(
    instanceActions.filter(({ action }) => action === 'resume').map(({ message }) => message),
    ['Error', null],
  );
});

test('shelve: if the image outgrows its quota, the server keeps its host and disk and can be unshelved', async (t) => {
  const { cloud, host, user, id, act } = await withServer(t, ['one', 'two', 'three']);
  const stored = cloud.disks.stored();
  cloud.images.fill = () =>
    Promise.reject(new ShoalError('TOO_LARGE', 'Quota exceeded for image_size_total'));
  await user.ok('POST', `/servers/${id}/action`, { shelve: null });
  await until('it has failed', async () => {
    const { failures, job } = await cloud.records.servers.get('p1', id);
    return !job && /Quota/.test(failures?.[0].message);
  });
  t.deepEqual((await clientOf(host, 35).get(`/images?server=${id}`)).images, []);
  await act({ unshelve: null }, 'ACTIVE');
  t.deepEqual(cloud.disks.stored(), stored);
});

test('shelve: the server frees its host, starts on another, and leaves nothing when deleted', async (t) => {
  const { cloud, host, hosts, user, admin, server, id, act } = await withServer(t, ['one', 'two']);
  const images = async () => (await clientOf(host, 35).get(`/images/detail?server=${id}`)).images;
  await act({ shelve: null }, 'SHELVED_OFFLOADED');
  t.is(await user.act(id, { shelve: null }), 409);
  t.deepEqual(
    (await images()).map(({ name, status }) => [name, status]),
    [['one-shelved', 'ACTIVE']],
  );
  await until('its host is free', () => hosts[hostOf(server)].compute.vitals().machines === 0);
  const other = hostOf(server) === 'one' ? 'two' : 'one';
  t.is(await admin.act(id, { unshelve: { host: other } }), 202);
  t.is(hostOf(await untilStatus(host, id, 'ACTIVE', 'admin')), other);
  t.deepEqual([await user.act(id, { unshelve: null }), await images()], [409, []]);
  await act({ shelve: null }, 'SHELVED_OFFLOADED');
  await user.ok('DELETE', `/servers/${id}`);
  await untilGone(host, id);
  t.deepEqual([cloud.disks.stored(), await images()], [[], []]);
});

test('UEFI variables follow a server through a cold migration and through shelving', async (t) => {
  const { cloud, host, hosts, id, admin, act, machine } = await withServer(t, ['one', 'two']);
  const image = await cloud.addImage({ properties: { hw_firmware_type: 'uefi' } }, Buffer.from('uefi'));
  const { server } = await act({ rebuild: { imageRef: image.id } }, 'ACTIVE');
  machine().firmware = Buffer.from('first entry');
  t.is(await admin.act(id, { migrate: null }), 202);
  const target = hostOf(await untilStatus(host, id, 'VERIFY_RESIZE', 'admin'));
  t.deepEqual([target === hostOf(server), String(machine(target).firmware)], [false, 'first entry']);
  await act({ confirmResize: null }, 'ACTIVE');
  machine(target).firmware = Buffer.from('second entry');
  await act({ shelve: null }, 'SHELVED_OFFLOADED');
  await cloud.fastForwardUntil('no host has it', () => Object.keys(hosts).every((name) => !machine(name)));
  const unshelved = await act({ unshelve: null }, 'ACTIVE');
  t.is(String(machine(hostOf(unshelved.server)).firmware), 'second entry');
});

test('image properties: a value that cannot take effect is refused', async (t) => {
  const { cloud, user } = await withServer(t);
  for (const properties of [
    { architecture: 'aarch64' },
    { hw_disk_bus: 'xen' },
    { hw_machine_type: 'pc-q35-6.2', hw_disk_bus: 'ide' },
    { os_secure_boot: 'required' },
    { kernel_id: crypto.randomUUID() },
    { block_device_mapping: '{' },
  ]) {
    const { id } = await cloud.addImage({ properties }, Buffer.from('x'));
    t.is(
      await user.status('POST', '/servers', serverBody(cloud, { imageRef: id })),
      400,
      JSON.stringify(properties),
    );
  }
});
