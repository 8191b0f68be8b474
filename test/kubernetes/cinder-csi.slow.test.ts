/** The calls of the Cinder CSI driver, in the order of a claim's life, with the classes of the guide. */
import { until } from '../until.ts';
import { orMissing } from './client.ts';
import { kubernetesSuite, manifests } from './project.ts';

const { world, test } = kubernetesSuite(1);
const [storageClass, snapshotClass] = manifests;
const description = 'Created by OpenStack Cinder CSI driver';
const metadata = { 'cinder.csi.openstack.org/cluster': 'kubernetes', 'csi.storage.k8s.io/pvc/name': 'data' };

const volumeOf = async (id) => (await world.cinder.get(`volumes/${id}`)).volume;
const settled = (id) =>
  until(`volume ${id} has settled`, { everyMs: 300 }, async () => {
    const volume = await volumeOf(id);
    if (volume.status.startsWith('error')) throw new Error(`volume ${id} is ${volume.status}`);
    return ['available', 'in-use'].includes(volume.status) && volume;
  });

/** The driver looks for the name first, so that a repeated request finds the same volume. */
const createVolume = async (name, size, source) => {
  const [found] = await world.cinder.at('3.34').list('volumes/detail', { name });
  if (found) return found;
  const placement = { volume_type: storageClass.parameters.type, availability_zone: world.zone };
  const volume = { name, size, description, metadata, ...placement, ...source };
  return (await world.cinder.post('volumes', { volume }, [202])).volume;
};

const attachmentTo = (volume, serverId) => volume.attachments.find(({ server_id }) => server_id === serverId);

/** The driver fails unless the volume is in use as soon as it shows the attachment. */
const publish = async (t, volumeId, serverId) => {
  await settled(volumeId);
  await world.nova.post(
    `servers/${serverId}/os-volume_attachments`,
    { volumeAttachment: { volumeId } },
    [200],
  );
  await until('it is attached', { everyMs: 300 }, async () =>
    attachmentTo(await volumeOf(volumeId), serverId),
  );
  const volume = await volumeOf(volumeId);
  t.is(volume.status, 'in-use');
  t.regex(attachmentTo(volume, serverId).device, /^\/dev\/vd/);
};

/** The next node's attach follows at once. */
const unpublish = async (t, volumeId, serverId) => {
  await world.nova.delete(`servers/${serverId}/os-volume_attachments/${volumeId}`);
  await until(
    'it is detached',
    { everyMs: 300 },
    async () => !attachmentTo(await volumeOf(volumeId), serverId),
  );
  t.is((await volumeOf(volumeId)).status, 'available');
};

/** The node plug-in finds a disk by the start of the volume's id, from which udev makes /dev/disk/by-id/virtio-SERIAL. */
const onDisk = (node, volumeId, command) =>
  world.ssh(
    node,
    `until found=$(grep -lx ${volumeId.slice(0, 20)} /sys/block/*/serial); do sleep 1; done; disk=$(basename $(dirname $found)); ${command}`,
  );

test('the node plug-in learns its id and zone from the metadata service', async (t) => {
  [world.nova, world.cinder] = [await world.client.open('compute'), await world.client.open('block-storage')];
  world.nodes = [await world.addNode('node1'), await world.addNode('node2')];
  const seen = JSON.parse(
    await world.ssh('node1', 'wget -qO- http://169.254.169.254/openstack/latest/meta_data.json'),
  );
  const { server } = await world.nova.get(`servers/${world.nodes[0]}`);
  t.like(seen, { uuid: server.id, availability_zone: server['OS-EXT-AZ:availability_zone'] });
  world.zone = seen.availability_zone;
});

test('a claim gets one volume, however often it is asked for, and the node finds its disk', async (t) => {
  world.id = (await createVolume('pvc-1', 1)).id;
  t.like(await createVolume('pvc-1', 1), { id: world.id, size: 1, availability_zone: world.zone, metadata });
  await publish(t, world.id, world.nodes[0]);
  t.is(await onDisk('node1', world.id, 'echo claim >/dev/$disk; sync; cat /sys/block/$disk/size'), '2097152');
});

test('an attached volume grows, and the guest sees it without a rescan', async (t) => {
  await world.cinder.at('3.42').post(`volumes/${world.id}/action`, { 'os-extend': { new_size: 2 } }, [202]);
  t.like(await settled(world.id), { size: 2, status: 'in-use' });
  t.is(await onDisk('node1', world.id, 'cat /sys/block/$disk/size'), '4194304');
});

test('a snapshot and a clone of an attached volume hold its data, and attach at the same time', async (t) => {
  const { cinder, id, nodes } = world;
  const name = 'snapshot-1';
  t.deepEqual(await cinder.list('snapshots', { name }), []);
  const force = snapshotClass.parameters['force-create'] === 'true';
  await cinder.post('snapshots', { snapshot: { name, volume_id: id, description, force, metadata } }, [202]);
  const [snapshot] = await until('the snapshot is ready', { everyMs: 300 }, async () => {
    const found = await cinder.list('snapshots', { status: 'available', volume_id: id });
    return found.length > 0 && found;
  });
  t.like(snapshot, { name, size: 2, volume_id: id });
  const copies = [
    await createVolume('pvc-2', 3, { snapshot_id: snapshot.id }),
    await createVolume('pvc-3', 2, { source_volid: id }),
  ];
  t.like(copies, [{ snapshot_id: snapshot.id }, { source_volid: id }]);
  await Promise.all(copies.map((copy) => publish(t, copy.id, nodes[1])));
  for (const copy of copies) t.is(await onDisk('node2', copy.id, 'head -c 5 /dev/$disk'), 'claim');

  // A snapshot's id may also be a backup's, so the driver asks for both.
  t.is(await cinder.get(`backups/${snapshot.id}`).catch(orMissing), undefined);
  await cinder.delete(`snapshots/${snapshot.id}`);
});

test('the volume follows its pod to another node, and the paged list says where each one is', async (t) => {
  await unpublish(t, world.id, world.nodes[0]);
  await publish(t, world.id, world.nodes[1]);
  t.is(await onDisk('node2', world.id, 'head -c 5 /dev/$disk'), 'claim');
  const listed = await world.cinder.list('volumes/detail', { limit: 2 });
  t.deepEqual(
    listed.map(({ attachments }) => attachments[0].server_id),
    Array(3).fill(world.nodes[1]),
  );
});

test("a node takes as many volumes as the guide's limit, and no more", async (t) => {
  const { nova, nodes, config } = world;
  const limit = Number(config.BlockStorage['node-volume-attach-limit']);
  const ids = [];
  for (let count = 0; count <= limit; count++) ids.push((await createVolume(`pvc-many-${count}`, 1)).id);
  for (const id of ids.slice(1)) await publish(t, id, nodes[0]);
  await onDisk('node1', ids.at(-1), 'true');
  t.is(await world.ssh('node1', 'ls -d /sys/block/vd* | wc -l'), String(limit + 1));
  const body = { volumeAttachment: { volumeId: ids[0] } };
  t.is((await t.throwsAsync(nova.post(`servers/${nodes[0]}/os-volume_attachments`, body))).status, 403);
});

// The driver counts a volume as detached once its server is gone.
test('the volumes of deleted nodes are free at once, and deleting the claims leaves nothing', async (t) => {
  const { nova, cinder, nodes } = world;
  for (const id of nodes) {
    await nova.delete(`servers/${id}`);
    await until(
      'the node is gone',
      { everyMs: 300 },
      async () => !(await nova.get(`servers/${id}`).catch(orMissing)),
    );
    t.false((await cinder.list('volumes/detail')).some((volume) => attachmentTo(volume, id)));
  }
  for (const { id } of await cinder.list('volumes/detail')) await cinder.delete(`volumes/${id}`);
  t.deepEqual([await cinder.list('volumes/detail'), await cinder.list('snapshots')], [[], []]);
});
