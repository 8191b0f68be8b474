import test from 'ava';
import { maySee } from '../../agent/image/access.ts';
import { ShoalError } from '../../proto/error.ts';
import { fakePrincipal } from '../fake/http.ts';
import { until } from '../until.ts';
import { boot, clientOf, serverBody } from './calls.ts';
import { callApi, startCloud, untilGone, untilStatus } from './cloud.ts';

const GiB = 2 ** 30;

const withHosts = async (t, names = ['one']) => {
  const cloud = await startCloud(t);
  const hosts = [];
  for (const name of names) hosts.push(await cloud.addHost(name));
  const [host] = hosts;
  const cinder = async (method, path, body?) =>
    (await callApi(`${host.url}/volume/v3${path}`, method, { body })).body;
  const statusOf = async (id) => (await cinder('GET', `/volumes/${id}`)).volume?.status ?? 'gone';
  const reach = (id, status) => until(`volume ${status}`, async () => (await statusOf(id)) === status);
  const newVolume = async (fields = {}) => {
    const { id } = (await cinder('POST', '/volumes', { volume: { size: 1, ...fields } })).volume;
    await reach(id, 'available');
    return id;
  };
  const remove = async (id) => {
    await clientOf(host).ok('DELETE', `/servers/${id}`);
    await untilGone(host, id);
  };
  const disksOf = async (id) => (await cloud.records.servers.get('p1', id)).disks;
  return { cloud, host, hosts, user: clientOf(host), cinder, statusOf, reach, newVolume, remove, disksOf };
};

const ofVolume = (uuid, fields = {}) => ({
  source_type: 'volume',
  destination_type: 'volume',
  uuid,
  ...fields,
});

test('volumes: attach, extend and detach reach Block Storage and the record', async (t) => {
  const { cloud, host, user, cinder, reach, newVolume, disksOf } = await withHosts(t);
  const [{ id }, other, volumeId] = [await boot(host, cloud), await boot(host, cloud), await newVolume()];
  const attach = (server, fields = {}) =>
    user.call('POST', `/servers/${server}/os-volume_attachments`, {
      volumeAttachment: { volumeId, ...fields },
    });
  t.like((await attach(id, { tag: 'logs' })).body.volumeAttachment, {
    id: volumeId,
    // The config drive is vdb.
    device: '/dev/vdc',
    tag: 'logs',
  });
  await reach(volumeId, 'in-use');
  t.deepEqual([(await attach(id)).status, (await attach(other.id)).status], [400, 400]);
  t.is((await attach(id, { volumeId: crypto.randomUUID() })).status, 404);
  const swap = (to) =>
    clientOf(host, 93, 'admin').status('PUT', `/servers/${id}/os-volume_attachments/${volumeId}`, {
      volumeAttachment: { volumeId: to },
    });
  t.deepEqual([await swap(crypto.randomUUID()), await swap(await newVolume())], [400, 501]);
  await callApi(`${host.url}/volume/v3/volumes/${volumeId}/action`, 'POST', {
    headers: { 'OpenStack-API-Version': 'volume 3.42' },
    body: { 'os-extend': { new_size: 2 } },
  });
  await until('it has grown', async () => (await disksOf(id))[1].sizeBytes === 2 * GiB);
  await reach(volumeId, 'in-use');
  t.like((await cinder('GET', `/volumes/${volumeId}`)).volume.attachments, [
    { server_id: id, device: '/dev/vdc' },
  ]);
  t.is((await user.get(`/servers/${id}/os-instance-actions`)).instanceActions[0].action, 'extend_volume');
  await user.ok('DELETE', `/servers/${id}/os-volume_attachments/${volumeId}`);
  await reach(volumeId, 'available');
  await until(
    'it is not listed',
    async () => (await user.get(`/servers/${id}/os-volume_attachments`)).volumeAttachments.length === 0,
  );
});

test('volumes: one that is attached to a shelved server is in use at once, and the guest gets it later', async (t) => {
  const { cloud, host, user, cinder, newVolume, disksOf } = await withHosts(t);
  const [{ id }, volumeId] = [await boot(host, cloud), await newVolume()];
  await user.act(id, { shelve: null });
  await untilStatus(host, id, 'SHELVED_OFFLOADED');
  await user.ok('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });
  t.like((await cinder('GET', `/volumes/${volumeId}`)).volume, {
    status: 'in-use',
    attachments: [{ server_id: id }],
  });
  await user.act(id, { unshelve: null });
  await untilStatus(host, id, 'ACTIVE');
  t.like((await disksOf(id))[1], { volumeId, state: 'attached' });
});

test('volumes: a fork boots from a new volume of an image that its original had', async (t) => {
  const cloud = await startCloud(t);
  const image = { ...cloud.image, owner: 'original', visibility: 'private', createdAtMs: 2 };
  const copy = { originalId: 'original', copiedAtMs: 1 };
  const asFork = async (token) => {
    const principal = fakePrincipal(token);
    return { ...principal, scope: { ...principal.scope, ...copy } };
  };
  const get = async (principal) => {
    if (!maySee(principal, image)) throw new ShoalError('NOT_FOUND', 'No such image');
    return image;
  };
  const host = await cloud.addHost('one', {
    through(part, name) {
      if (name === 'http') part.setAuthenticate(asFork);
      return name === 'images' ? { ...part, get } : part;
    },
  });
  const root = { source_type: 'image', uuid: image.id, destination_type: 'volume', volume_size: 1 };
  const fields = { imageRef: '', block_device_mapping_v2: [{ ...root, boot_index: 0 }] };
  t.is(await clientOf(host).status('POST', '/servers', serverBody(cloud, fields)), 400);
  copy.copiedAtMs = 3;
  t.is((await boot(host, cloud, fields)).status, 'ACTIVE');
});

test('volumes: a server boots from a new volume, and takes with it those marked delete_on_termination', async (t) => {
  const { cloud, host, user, statusOf, reach, newVolume, remove } = await withHosts(t);
  const [kept, marked] = [await newVolume(), await newVolume()];
  const root = {
    source_type: 'image',
    uuid: cloud.image.id,
    destination_type: 'volume',
    volume_size: 1,
    boot_index: 0,
  };
  const server = await boot(host, cloud, {
    imageRef: '',
    block_device_mapping_v2: [ofVolume(kept), root, ofVolume(marked)],
  });
  t.is(server.image, '');
  const path = `/servers/${server.id}/os-volume_attachments`;
  const { volumeAttachments } = await user.get(path);
  t.like(volumeAttachments, [
    { device: '/dev/vda' },
    { device: '/dev/vdb', volumeId: kept },
    { device: '/dev/vdc', volumeId: marked },
  ]);
  const rootId = volumeAttachments[0].volumeId;
  t.is(await user.status('DELETE', `${path}/${rootId}`), 400);
  await user.ok('PUT', `${path}/${marked}`, {
    volumeAttachment: { volumeId: marked, delete_on_termination: true },
  });
  await remove(server.id);
  await reach(marked, 'gone');
  t.deepEqual([await statusOf(rootId), await statusOf(kept)], ['available', 'available']);
  const legacy = [{ device_name: 'vda', volume_id: rootId, delete_on_termination: 'True' }];
  await remove((await boot(host, cloud, { imageRef: '', block_device_mapping: legacy })).id);
  await reach(rootId, 'gone');
});

test('volumes: a create that is refused leaves no server and deletes no volume', async (t) => {
  const { cloud, user, statusOf, newVolume } = await withHosts(t);
  const id = await newVolume();
  const marked = ofVolume(id, { delete_on_termination: true });
  const create = (devices, fields = {}) =>
    user.status('POST', '/servers', serverBody(cloud, { block_device_mapping_v2: devices, ...fields }));
  for (const devices of [
    [{ ...marked, boot_index: 2 }],
    [marked, marked],
    [marked, ofVolume(crypto.randomUUID())],
    [{ source_type: 'blank', destination_type: 'volume' }],
    [{ source_type: 'blank', destination_type: 'local', volume_size: 1 }],
  ])
    t.is(await create(devices), 400, JSON.stringify(devices));
  t.is(await create([marked], { max_count: 2 }), 400);
  t.is(await create([marked], { imageRef: '' }), 400);
  t.is(await create([{ ...marked, boot_index: 0 }], { imageRef: '' }), 400);
  t.deepEqual((await user.get('/servers')).servers, []);
  const statuses = await Promise.all([create([marked]), create([marked])]);
  t.deepEqual(statuses.sort(), [202, 400]);
  t.not(await statusOf(id), 'gone');
  t.is((await user.get('/servers')).servers.length, 1);
});

test('volumes: the sweeper frees a reservation that a dead host left', async (t) => {
  const { cloud, host, statusOf, newVolume } = await withHosts(t);
  const volumes = [await newVolume(), await newVolume()];
  const caller = { projectId: 'p1', userId: 'u-p1', isAdmin: false };
  for (const [n, serverId] of [(await boot(host, cloud)).id, crypto.randomUUID()].entries())
    await host.volumes.attachments.reserve(caller, volumes[n], { serverId, deleteOnTermination: false });
  const statuses = async () => (await Promise.all(volumes.map(statusOf))).join();
  t.is(await statuses(), 'reserved,reserved');
  await cloud.fastForwardUntil('both are free', async () => (await statuses()) === 'available,available');
});

test('disks: from three hosts up they are replicated, and go with the server even if its host is dead', async (t) => {
  const { cloud, host, hosts, reach, newVolume, remove, disksOf } = await withHosts(t, [
    'one',
    'two',
    'three',
  ]);
  const admin = clientOf(host, 93, 'admin');
  await admin.ok('POST', '/flavors', {
    flavor: { id: 'f', name: 'f', ram: 64, vcpus: 1, disk: 1, swap: 8, 'OS-FLV-EXT-DATA:ephemeral': 2 },
  });
  await admin.ok('POST', '/flavors/42/os-extra_specs', { extra_specs: { 'shoal:root_disk': 'local' } });
  t.is(await disksOf((await boot(host, cloud)).id), undefined);
  await admin.ok('PUT', `/os-services/${(await admin.get('/os-services?host=one')).services[0].id}`, {
    status: 'disabled',
  });
  const volumeId = await newVolume();
  const devices = [ofVolume(volumeId, { delete_on_termination: true })];
  const server = await boot(host, cloud, { flavorRef: 'f', block_device_mapping_v2: devices });
  t.like(await disksOf(server.id), [
    { role: 'root', storage: 'replicated', sizeBytes: GiB },
    { role: 'ephemeral', storage: 'replicated', sizeBytes: 2 * GiB },
    { role: 'swap', storage: 'replicated', sizeBytes: 8 * 2 ** 20 },
    { storage: 'volume', device: '/dev/vdd' },
  ]);
  t.is(cloud.disks.stored().length, 4);
  await hosts[['one', 'two', 'three'].indexOf(server['OS-EXT-SRV-ATTR:host'])].kill();
  await remove(server.id);
  await reach(volumeId, 'gone');
  t.deepEqual(cloud.disks.stored(), []);
});

test("volumes: Nova's old proxy creates, lists and deletes volumes and snapshots", async (t) => {
  const { host, reach } = await withHosts(t);
  const old = clientOf(host, 35);
  const { volume } = await old.ok('POST', '/os-volumes', {
    volume: { size: '1', display_name: 'v', metadata: { a: 'b' } },
  });
  await reach(volume.id, 'available');
  t.like((await old.get('/os-volumes')).volumes, [
    { displayName: 'v', status: 'available', metadata: { a: 'b' } },
  ]);
  const { snapshot } = await old.ok('POST', '/os-snapshots', { snapshot: { volume_id: volume.id } });
  await until(
    'the snapshot',
    async () => (await old.get(`/os-snapshots/${snapshot.id}`)).snapshot.status === 'available',
  );
  t.is(await clientOf(host, 35, 'member:p2').status('GET', `/os-volumes/${volume.id}`), 404);
  t.deepEqual(
    [await old.status('GET', '/os-volumes/'), await clientOf(host, 36).status('GET', '/os-volumes')],
    [404, 404],
  );
  await old.ok('DELETE', `/os-snapshots/${snapshot.id}`);
  await old.ok('DELETE', `/os-volumes/${volume.id}`);
  await reach(volume.id, 'gone');
});
