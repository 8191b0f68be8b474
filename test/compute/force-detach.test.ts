import test from 'ava';
import { until } from '../until.ts';
import { boot, clientOf } from './calls.ts';
import { callApi, startCloud, untilGone, untilStatus } from './cloud.ts';

/** A server with one volume. With `isTold: false` Compute hears nothing of a forced detach, as if that host had died. */
const setUp = async (t, { isRoot = false, isTold = true, owner = 'member:p1' } = {}) => {
  const cloud = await startCloud(t);
  const hosts = [await cloud.addHost('one'), await cloud.addHost('two'), await cloud.addHost('three')];
  const [host] = hosts;
  if (!isTold) host.volumes.onTaken(async () => {});
  const cinder = async (method, path, body?, token = owner) =>
    (await callApi(`${host.url}/volume/v3${path}`, method, { body, token })).body;
  const statusOf = async () =>
    (await cinder('GET', `/volumes/${volumeId}`, undefined, 'admin')).volume?.status;
  const reach = (status) => until(`volume ${status}`, async () => (await statusOf()) === status);
  const volumeId = (await cinder('POST', '/volumes', { volume: { size: 1, imageRef: cloud.image.id } }))
    .volume.id;
  await reach('available');
  const mapping = {
    source_type: 'volume',
    destination_type: 'volume',
    uuid: volumeId,
    boot_index: 0,
    delete_on_termination: true,
  };
  const { id } = await boot(host, cloud, isRoot ? { imageRef: '', block_device_mapping_v2: [mapping] } : {});
  const [user, admin] = [clientOf(host), clientOf(host, 93, 'admin')];
  const volumeAttachment = { volumeId, delete_on_termination: true };
  if (!isRoot) await admin.ok('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment });
  await reach('in-use');
  const record = () => cloud.records.servers.get('p1', id);
  const entry = async () => (await record()).disks.find((disk) => disk.volumeId === volumeId);
  await until('the host has plugged it in', async () => (await entry()).state === 'attached');
  const diskId = (await entry()).id;
  const hostId = (await record()).host;
  const opened = [];
  return {
    ...{ cloud, host, user, admin, id, diskId, opened, entry, statusOf },
    hypervisor: hosts.find((each) => each.id === hostId).hypervisor,
    writer: async () => (await cloud.disks.get(diskId)).writer,
    /** Detaches by force, and gives the volume to another project. `opened` then lists each export of its disk. */
    async takeAway(action = { 'os-force_detach': {} }) {
      for (const each of hosts)
        cloud.disks.onHost(each.id).onChange((status) => {
          if (status.diskId === diskId && status.state !== 'lost') opened.push(status);
        });
      await cinder('POST', `/volumes/${volumeId}/action`, action, 'admin');
      const { transfer } = await cinder('POST', '/os-volume-transfer', { transfer: { volume_id: volumeId } });
      const accept = { auth_key: transfer.auth_key };
      await cinder('POST', `/os-volume-transfer/${transfer.id}/accept`, { accept }, 'member:p2');
    },
    async act(action, status = 'ACTIVE') {
      await admin.ok('POST', `/servers/${id}/action`, action);
      await untilStatus(host, id, status);
    },
    async remove() {
      await user.ok('DELETE', `/servers/${id}`);
      await untilGone(host, id);
    },
  };
};

for (const isStuck of [false, true])
  test(`forced detach: a guest that ${isStuck ? 'keeps the disk is restarted' : 'unplugs the disk runs on'} without it`, async (t) => {
    const { host, id, diskId, hypervisor, takeAway, entry, opened, act, remove, statusOf } = await setUp(t);
    const steps = [];
    hypervisor.onStep = (step) => {
      steps.push(step);
      if (step === 'detach' && isStuck) throw new Error('the guest has not released it');
    };
    await takeAway(isStuck ? { 'os-reset_status': { attach_status: 'detached' } } : undefined);
    await until(
      'the server forgets it',
      async () => !(await entry()) && (await hypervisor.power(id)) === 'running',
    );
    await untilStatus(host, id, 'ACTIVE');
    t.is(steps.includes('define'), isStuck);
    t.false((await hypervisor.definition(id)).disks.some((disk) => disk.id === diskId));
    await act({ reboot: { type: 'HARD' } });
    await remove();
    t.deepEqual([opened, await statusOf()], [[], 'available']);
  });

test('forced detach: a guest is not asked to unplug a disk that is no longer served', async (t) => {
  const { cloud, id, hypervisor, takeAway, entry } = await setUp(t, { isTold: false });
  const steps = [];
  hypervisor.onStep = (step) => void steps.push(step);
  await takeAway();
  await cloud.fastForwardUntil(
    'it runs without it',
    async () => !(await entry()) && (await hypervisor.power(id)) === 'running',
  );
  t.deepEqual([steps.includes('detach'), steps.includes('define')], [false, true]);
});

const interruptions = {
  'a start': [[{ 'os-stop': null }, 'SHUTOFF'], { 'os-start': null }],
  'a resume': [[{ suspend: null }, 'SUSPENDED'], { resume: null }],
  'an unshelve': [[{ shelve: null }, 'SHELVED_OFFLOADED'], { unshelve: null }],
  'the revert of a resize': [[{ resize: { flavorRef: '1' } }, 'VERIFY_RESIZE'], { revertResize: null }],
};
for (const [name, [before, after]] of Object.entries(interruptions))
  test(`forced detach: ${name} does not open the volume again, even if Compute was not told`, async (t) => {
    const { cloud, user, id, takeAway, entry, opened, act } = await setUp(t, { isTold: false });
    await act(...before);
    await takeAway();
    await until('it is accepted', async () => (await user.act(id, after)) === 202);
    await until(
      'the server forgets it',
      async () => !(await entry()) && !(await cloud.records.servers.get('p1', id)).taskState,
    );
    t.deepEqual([opened, (await user.get(`/servers/${id}`)).server.status], [[], 'ACTIVE']);
  });

test('forced detach: no guest runs with a disk that was opened just after it was taken', async (t) => {
  const { cloud, id, diskId, hypervisor, takeAway, entry, writer, act } = await setUp(t, { isTold: false });
  await act({ 'os-stop': null }, 'SHUTOFF');
  const disks = cloud.disks.onHost((await cloud.records.servers.get('p1', id)).host);
  const [open, setPower] = [disks.export, hypervisor.setPower];
  disks.export = async (request) => {
    if (request.diskId === diskId) await takeAway();
    return open(request);
  };
  const writersAtStart = [];
  hypervisor.setPower = async (...args) => {
    if (args[1] === 'running') writersAtStart.push(await writer());
    return setPower(...args);
  };
  await act({ 'os-start': null });
  t.deepEqual([writersAtStart, await entry()], [[null], undefined]);
});

test('forced detach: an offloaded server forgets the volume at once', async (t) => {
  const { takeAway, entry, act } = await setUp(t);
  await act({ shelve: null }, 'SHELVED_OFFLOADED');
  await takeAway();
  t.is(await entry(), undefined);
});

test('forced detach: a server that an earlier release left with the disk loses it', async (t) => {
  const { cloud, host, id, entry, writer } = await setUp(t);
  const { volumeId, id: diskId } = await entry();
  const disks = cloud.disks.onHost(host.id);
  const { detach } = disks;
  disks.detach = async () => {};
  await host.volumes.attachments.detach(volumeId, id);
  disks.detach = detach;
  t.like(await cloud.disks.get(diskId), { writer: { id } });
  await cloud.fastForwardUntil('the disk is closed', async () => !(await writer()) && !(await entry()));
});

test('forced detach: another server can attach the volume while the old one still has it open', async (t) => {
  const { cloud, host, user, entry, writer } = await setUp(t);
  const { volumeId } = await entry();
  const { id } = await boot(host, cloud);
  const writers = [];
  host.volumes.onTaken(async () => {
    await user.ok('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });
    writers.push((await writer())?.id);
  });
  const body = { 'os-force_detach': {} };
  await callApi(`${host.url}/volume/v3/volumes/${volumeId}/action`, 'POST', { body, token: 'admin' });
  t.deepEqual([...writers, (await writer())?.id], [id, id]);
});

test('forced detach: without its root volume a server fails, and neither rebuild nor deletion touches the data', async (t) => {
  const { cloud, host, user, id, diskId, takeAway, opened, act, remove, statusOf } = await setUp(t, {
    isRoot: true,
  });
  await takeAway();
  t.regex((await untilStatus(host, id, 'ERROR')).fault.message, /detached from server .* by force/);
  await cloud.disks.write(diskId, [{ offset: 0, bytes: Buffer.alloc(4096, 7) }]);
  await act({ reboot: { type: 'HARD' } }, 'ERROR');
  t.is(await user.act(id, { rescue: {} }), 409);
  await user.act(id, { rebuild: { imageRef: cloud.image.id } });
  await untilStatus(host, id, 'ERROR');
  await remove();
  const ref = { diskId, snapshotId: 'after' };
  await cloud.disks.snapshot(ref);
  t.like(await Array.fromAsync(cloud.disks.read(ref)), [{ bytes: { 0: 7 } }]);
  t.deepEqual([opened, await statusOf()], [[], 'available']);
});

test("volumes: deleting a server never deletes another project's volume", async (t) => {
  const { remove, statusOf } = await setUp(t, { owner: 'member:p2' });
  await remove();
  t.is(await statusOf(), 'available');
});
