import test from 'ava';
import { blockBytes } from '../../agent/disk/port.ts';
import { until } from '../until.ts';
import { boot, clientOf, serverBody } from './calls.ts';
import { callApi, startCloud, untilStatus } from './cloud.ts';

const carried = { os_distro: 'debian', hw_disk_bus: 'scsi', 'owner_specified.team': 'web' };
const dropped = { img_signature: 'x', cache_in_nova: 'true', 'owner_specified.openstack.md5': 'x' };
const rootFrom = (source_type, uuid, fields = {}) => ({
  imageRef: '',
  block_device_mapping_v2: [{ source_type, uuid, destination_type: 'volume', boot_index: 0, ...fields }],
});

const withImage = async (t) => {
  const cloud = await startCloud(t);
  const host = await cloud.addHost('one');
  const fields = { properties: { ...carried, ...dropped }, minRamMiB: 100, minDiskGiB: 1 };
  const image = await cloud.addImage(fields, Buffer.from('disk'));
  const cinder = (method, path, body?, minor = 46) =>
    callApi(`${host.url}/volume/v3${path}`, method, {
      body,
      headers: { 'OpenStack-API-Version': `volume 3.${minor}` },
    });
  return {
    ...{ cloud, host, image, cinder },
    async snapshot({ id }, token = 'member:p1') {
      const client = clientOf(host, 93, token);
      const { image_id } = await client.ok('POST', `/servers/${id}/action`, {
        createImage: { name: 'copy' },
      });
      await untilStatus(host, id, 'ACTIVE');
      return cloud.images.find(image_id);
    },
    async newVolume(volume, minor?) {
      const { id } = (await cinder('POST', '/volumes', { volume }, minor)).body.volume;
      return until('the volume', async () => {
        const found = (await cinder('GET', `/volumes/${id}`)).body.volume;
        return found.status === 'available' && found;
      });
    },
    inherits(made) {
      t.like(made, { minRamMiB: 100, minDiskGiB: 1, properties: carried });
      t.deepEqual(
        Object.keys({ ...dropped, image_id: '', size: '' }).filter((name) => name in made.properties),
        [],
      );
    },
  };
};

test('snapshots: they inherit from the image of the last build or rebuild, also after its deletion', async (t) => {
  const { cloud, host, image, snapshot, inherits } = await withImage(t);
  const server = await boot(host, cloud, { imageRef: image.id });
  await cloud.deleteImage(image.id);
  const first = await snapshot(server);
  inherits(first);
  t.like(first, { visibility: 'private', properties: { image_location: 'snapshot', owner_id: 'p1' } });
  const child = await boot(host, cloud, { imageRef: first.id });
  const second = await snapshot(child, 'admin:p0');
  inherits(second);
  t.like(second, {
    visibility: 'shared',
    members: [{ project: 'p1' }],
    properties: { base_image_ref: image.id, instance_uuid: child.id },
  });
  await clientOf(host).act(child.id, { rebuild: { imageRef: cloud.image.id } });
  await untilStatus(host, child.id, 'ACTIVE');
  t.like(await snapshot(child), {
    minRamMiB: 0,
    properties: { os_distro: undefined, base_image_ref: cloud.image.id },
  });
});

test('snapshots: those of volume-backed servers inherit too, whatever the root volume was made from', async (t) => {
  const { cloud, host, image, cinder, snapshot, newVolume, inherits } = await withImage(t);
  const { id } = await newVolume({ size: 1, imageRef: image.id });
  await cinder('POST', `/volumes/${id}/action`, { 'os-set_image_metadata': { metadata: { owner: 'p2' } } });
  const server = await boot(host, cloud, rootFrom('volume', id));
  const first = await snapshot(server);
  inherits(first);
  t.like(first.properties, { owner: undefined, root_device_name: '/dev/sda' });
  const [root] = JSON.parse(first.properties.block_device_mapping);
  t.like(root, { disk_bus: 'scsi', device_name: '/dev/sda', boot_index: 0 });
  const override = rootFrom('snapshot', root.snapshot_id, { device_name: 'vda', volume_size: 2 });
  for (const fields of [
    { imageRef: first.id },
    { ...override, imageRef: first.id },
    rootFrom('snapshot', root.snapshot_id),
    rootFrom('image', image.id, { volume_size: 1 }),
    rootFrom('image', first.id, { volume_size: 1 }),
    { ...rootFrom('image', first.id, { volume_size: 2 }), imageRef: first.id },
    { ...rootFrom('volume', (await newVolume({ size: 1 })).id), imageRef: image.id },
  ])
    inherits(await snapshot(await boot(host, cloud, fields)));
  t.like(await newVolume({ imageRef: first.id }), {
    snapshot_id: root.snapshot_id,
    bootable: 'true',
    size: 1,
  });

  // As an earlier release stored it.
  await cloud.records.boots.put(server.id, 'boot', { userData: null, adminPassword: '' });
  inherits(await snapshot(server));
});

test('snapshots: that of a volume-backed server restores a root volume, and replaces no other disk', async (t) => {
  const { cloud, host, image, cinder, snapshot, newVolume } = await withImage(t);
  const rootOf = async ({ id }) => (await cloud.records.servers.get('p1', id)).disks[0];
  const dataOf = async (diskId) => {
    const ref = { diskId, snapshotId: 'look' };
    await cloud.disks.snapshot(ref);
    const extents = await Array.fromAsync(cloud.disks.read(ref));
    await cloud.disks.deleteSnapshot(ref);
    return extents.map(({ bytes }) => bytes[0]);
  };
  const diskOf = async (volume) => (await host.volumes.get({ projectId: 'p1' }, volume.id)).diskId;
  const volume = await newVolume({ size: 2, imageRef: image.id });
  await cloud.disks.write(await diskOf(volume), [{ offset: 0, bytes: Buffer.alloc(blockBytes, 7) }]);
  const { id: imageRef } = await snapshot(await boot(host, cloud, rootFrom('volume', volume.id)));
  const user = clientOf(host);

  const large = await boot(host, cloud, rootFrom('image', image.id, { volume_size: 3 }));
  t.is(await user.act(large.id, { rebuild: { imageRef } }), 202);
  await untilStatus(host, large.id, 'ACTIVE');
  t.deepEqual(await dataOf((await rootOf(large)).id), [7]);

  const reimage = async ({ id }) =>
    (await cinder('POST', `/volumes/${id}/action`, { 'os-reimage': { image_id: imageRef } }, 68)).status;
  const blank = await newVolume({ size: 2 });
  t.deepEqual([await reimage(await newVolume({ size: 1 })), await reimage(blank)], [400, 202]);
  await until(
    'the data',
    async () => (await cinder('GET', `/volumes/${blank.id}`)).body.volume.bootable === 'true',
  );
  t.deepEqual(await dataOf(await diskOf(blank)), [7]);

  const small = await boot(host, cloud, rootFrom('image', image.id, { volume_size: 1 }));
  const plain = await boot(host, cloud);
  t.is(await user.act(small.id, { rebuild: { imageRef } }), 400);
  t.is(await user.act(plain.id, { rebuild: { imageRef } }), 400);
  t.is(await user.act(plain.id, { rescue: { rescue_image_ref: imageRef } }), 400);
});

test('snapshots: that of a volume-backed server lists its ephemeral and swap disks', async (t) => {
  const { cloud, host, snapshot } = await withImage(t);
  const flavor = { id: 'f', name: 'f', ram: 64, vcpus: 1, disk: 1, swap: 8, 'OS-FLV-EXT-DATA:ephemeral': 2 };
  await clientOf(host, 93, 'admin').ok('POST', '/flavors', { flavor });
  const fields = { ...rootFrom('image', cloud.image.id, { volume_size: 1 }), flavorRef: 'f' };
  const scratch = { source_type: 'blank', destination_type: 'local', volume_size: 1 };
  fields.block_device_mapping_v2.push(scratch, { ...scratch, tag: 'etcd' });
  const made = await snapshot(await boot(host, cloud, fields));
  const body = serverBody(cloud, { imageRef: made.id, flavorRef: 'f' });
  const { id } = (await clientOf(host).ok('POST', '/os-volumes_boot', body)).server;
  await untilStatus(host, id, 'ACTIVE');
  const { definition, drive } = host.hypervisor.disk.get(id);
  t.deepEqual(
    definition.disks.map(({ source }) => source.label ?? source.format),
    [undefined, 'ephemeral0', 'ephemeral1', 'swap'],
  );
  t.true(
    drive.includes(`"serial":"${definition.disks[2].id}","bus":"none","address":"none","tags":["etcd"]`),
  );
  t.true(
    drive.includes(
      '"ami":"vda","root":"/dev/vda","ephemeral0":"/dev/vdb","ephemeral1":"/dev/vdc","swap":"/dev/vdd","ebs0":"/dev/vda"',
    ),
  );
});
