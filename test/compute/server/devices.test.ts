/** Requests for volumes and ports, while the server's host does not answer and other requests come between. */
import test from 'ava';
import { ShoalError } from '../../../proto/error.ts';
import { until } from '../../until.ts';
import { aVolumeDisk, uuidOf, withStoredServers } from '../api/stored-servers.ts';
import { addNetwork, neutron, serverPorts } from '../networks.ts';

const id = uuidOf(1);

const setUp = async (t) => {
  const calls = [];
  const rpc = {
    notify: (_to, method) => void calls.push(method),
    async request(_to, method) {
      calls.push(method);
      throw new ShoalError('TIMEOUT', 'The host is slow');
    },
  };
  const rig = await withStoredServers(t, {
    through: (part, name) => (name === 'rpc' ? { ...part, ...rpc } : part),
  });
  const { servers } = rig.cloud.records;
  const { change } = servers;
  /** A fresh server, which changes just before the next request writes its record. */
  const changing = async (changes) => {
    await rig.store({ id });
    servers.change = (projectId, key, next) => {
      servers.change = change;
      return rig.store({ id, ...changes }).then(() => change(projectId, key, next));
    };
  };
  return { ...rig, changing, asked: () => calls.splice(0).join() };
};

const withVolume = async (t) => {
  const rig = await setUp(t);
  const volumeId = (await rig.user(35).ok('POST', '/os-volumes', { volume: { size: 1 } })).volume.id;
  const status = async () => (await rig.host.volumes.get({ projectId: 'p1' }, volumeId)).status;
  await until('the volume', async () => (await status()) === 'available');
  const path = `/servers/${id}/os-volume_attachments`;
  const attach = (expected) =>
    rig.answers(rig.user(), [
      expected,
      `POST ${path}`,
      { volumeAttachment: { volumeId, delete_on_termination: true } },
    ]);
  const detach = (expected) => rig.answers(rig.user(), [expected, `DELETE ${path}/${volumeId}`]);
  return { ...rig, volumeId, status, attach, detach };
};

test('a volume whose attach is refused at the last moment is freed, unless another request has got it', async (t) => {
  const { changing, volumeId, status, attach } = await withVolume(t);
  const [lock, disks] = [{ by: 'admin' }, [aVolumeDisk(volumeId)]];
  for (const [expected, changes, left = 'available'] of [
    [/409 .*locked/, { lock }],
    [/409 .*meanwhile/, { mode: 'shelved', host: null }],
    [/403 .*26 disks/, { disks: Array(26).fill(aVolumeDisk('v')) }],
    [/409 .*locked/, { lock, disks }, 'reserved'],
    [/400 .*already attached/, { disks }, 'reserved'],
  ]) {
    await changing(changes);
    await attach(expected);
    t.is(await status(), left);
  }
});

test('an attach outlasts a slow host, holds up other actions, and is failed by a detach', async (t) => {
  const { user, store, record, journal, asked, volumeId, attach, detach, setLevel } = await withVolume(t);
  await store({ id });
  await attach(200);
  t.like((await record(id)).disks[1], { role: 'data', state: 'attaching', deleteOnTermination: true });
  t.is(asked(), 'compute.reconcile');
  t.deepEqual([await user().act(id, { suspend: null }), asked()], [409, 'compute.reconcile']);
  await detach(202);
  t.is(asked(), 'compute.poke');
  t.regex((await record(id)).failures[0].message, /detached before/);
  t.deepEqual(
    journal().slice(1),
    ['attach', 'detach'].map((verb) => [`server.${verb}Volume`, id, { volume: volumeId }]),
  );
  setLevel(1);
  await attach(/409 Cannot attach a volume/);
});

test('a volume leaves an offloaded server at once, and another bus than virtio only after a stop', async (t) => {
  const { store, record, asked, status, attach, detach } = await withVolume(t);
  await store({ id, mode: 'shelved', host: null });
  await attach(200);
  await detach(202);
  t.deepEqual([await status(), (await record(id)).disks.length, asked()], ['available', 1, '']);
  await attach(200);
  const onSata = {
    id,
    hardware: { diskBus: 'sata' },
    disks: [{ ...(await record(id)).disks[1], isOnBootBus: true }],
  };
  await store(onSata);
  await detach(/409 Stop the server/);
  await store({ ...onSata, vmState: 'stopped' });
  await detach(202);
  t.is(await status(), 'detaching');
});

test('a port is listed until the host has acted, and is given back if the server changes meanwhile', async (t) => {
  const { cloud, host, user, store, record, answers, asked, changing, setLevel } = await setUp(t);
  const other = await cloud.addHost('two', { isIdle: true });
  const network_id = await addNetwork(host, {}, { cidr: '10.1.0.0/24' });
  const { id: port_id } = await neutron(host, 'POST', 'ports', { port: { network_id } });
  const path = `/servers/${id}/os-interface`;
  const attach = (expected, interfaceAttachment = { port_id }) =>
    answers(user(), [expected, `POST ${path}`, { interfaceAttachment }]);
  for (const [expected, changes] of [
    [/409 .*another host/, { host: other.id }],
    [/409 .*being detached/, { detachingPortIds: [port_id] }],
  ]) {
    await changing(changes);
    await attach(expected);
    t.deepEqual(await serverPorts(host), []);
  }
  await attach(409);
  t.is(asked(), 'compute.reconcile');
  await store({ id, attachingPortIds: ['earlier'] });
  await attach(200);
  t.like(await record(id), { attachingPortIds: ['earlier', port_id], nicTags: undefined });
  await answers(user(), [202, `DELETE ${path}/${port_id}`]);
  const { attachingPortIds, detachingPortIds, failures, openRequests } = await record(id);
  t.deepEqual(
    [attachingPortIds, detachingPortIds, Object.keys(openRequests)],
    [['earlier'], [port_id], [`detach:${port_id}`]],
  );
  t.regex(failures[0].message, /detached before/);
  t.is(asked(), 'compute.reconcile,compute.poke');
  setLevel(4);
  for (let count = 2; count <= 17; count++) await attach(count <= 16 ? 200 : 400, { net_id: network_id });
  t.deepEqual((await record(id)).attachingPortIds, ['earlier']);
  await store({ id, macAddress: 'mac' });
  await answers(user(), [/409 .*before the cloud had networks/, `DELETE ${path}/${port_id}`]);
});

test('a change of hardware or an unshelve that was planned for an older record is refused', async (t) => {
  const { cloud, user, store, record, answers } = await setUp(t);
  const { servers } = cloud.records;
  const { change } = servers;
  const hardware = [`PUT /servers/${id}/shoal-hardware`, { hardware: { nic_model: 'e1000' } }];
  const unshelve = [`POST /servers/${id}/action`, { unshelve: null }];
  for (const [request, changes, mode] of [
    [hardware, { hardware: { tpm: true } }],
    [unshelve, { epoch: 9 }, 'shelved'],
    [unshelve, { shelvedImageId: 'i' }, 'shelved'],
  ]) {
    await store({ id, vmState: 'stopped', mode });
    servers.change = (projectId, key, next) =>
      change(projectId, key, (server) => next({ ...server, ...changes }));
    await answers(user(), [/409 .*(just changed|meanwhile)/, ...request]);
    servers.change = change;
  }
  const same = await store({ id, hardware: { nicModel: 'e1000' } });
  await answers(user(), [202, ...hardware]);
  t.deepEqual(await record(id), same);
});
