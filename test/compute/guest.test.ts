import test from 'ava';
import { ShoalError } from '../../proto/error.ts';
import { until } from '../until.ts';
import { boot, clientOf, hostOf } from './calls.ts';
import { callApi, startCloud, untilGone, untilStatus } from './cloud.ts';

const fromVolume = (image) => ({
  imageRef: '',
  block_device_mapping_v2: [
    { source_type: 'image', uuid: image.id, destination_type: 'volume', volume_size: 1, boot_index: 0 },
  ],
});

/** `guests` is that of the host which does not have the server. `seen` has whether each snapshot found the guest frozen. */
const withGuest = async (t, properties = {}, fieldsOf = (image) => ({ imageRef: image.id })) => {
  const cloud = await startCloud(t);
  const agent = { holders: new Set(), passwords: {} };
  const seen = [];
  const loses = new Set();
  const through = (part, name) => {
    const snapshot = (ref) => part.snapshot(ref).finally(() => seen.push(agent.holders.size > 0));
    const request = (to, method, ...rest) =>
      part
        .request(to, method, ...rest)
        .finally(() => loses.has(method) && Promise.reject(new ShoalError('TIMEOUT', 'lost')));
    return { disks: { ...part, snapshot }, rpc: { ...part, request } }[name] ?? part;
  };
  const hosts = {
    one: await cloud.addHost('one', { through }),
    two: await cloud.addHost('two', { through }),
  };
  const image = await cloud.addImage({ properties }, Buffer.from('a disk'));
  const server = await boot(hosts.one, cloud, fieldsOf(image));
  const { id } = server;
  const [host, other] = hostOf(server) === 'one' ? [hosts.one, hosts.two] : [hosts.two, hosts.one];
  const machine = Object.assign(host.hypervisor.disk.get(id), { agent });
  host.hypervisor.onStep = (step) => void (step === 'export' && seen.push(agent.holders.size > 0));
  const act = (body, token) => other.call('POST', `/v2.1/servers/${id}/action`, { body, token });
  const snapshot = async () => {
    const { image_id } = await clientOf(other).ok('POST', `/servers/${id}/action`, {
      createImage: { name: 's' },
    });
    await untilStatus(other, id, 'ACTIVE');
    return (await cloud.images.find(image_id))?.status;
  };
  return { cloud, id, host, other, machine, agent, seen, loses, act, snapshot, guests: other.compute.guests };
};

test('a snapshot freezes a guest that has an agent, and needs one only if the image says so', async (t) => {
  const cases = [
    [{}, [true, false], 'active'],
    [{ hw_qemu_guest_agent: 'no' }, [false, false], 'active'],
    [{ os_require_quiesce: 'yes' }, [true], undefined],
  ];
  for (const [properties, frozen, withoutAgent] of cases) {
    const { machine, agent, seen, snapshot } = await withGuest(t, properties);
    t.true(machine.definition.hasAgentChannel);
    t.is(await snapshot(), 'active');
    t.is(agent.holders.size, 0);
    machine.agent = undefined;
    t.is(await snapshot(), withoutAgent);
    t.deepEqual(seen, frozen);
  }
});

test('the volumes of a server are frozen for its snapshot and for their own, which the image cannot forbid', async (t) => {
  const { cloud, id, other, machine, agent, seen, act, snapshot } = await withGuest(
    t,
    { os_require_quiesce: 'true' },
    fromVolume,
  );
  const [{ volumeId: volume_id }] = (await cloud.records.servers.get('p1', id)).disks;
  const snapshotVolume = async () => {
    const url = `${other.url}/volume/v3/p1/snapshots`;
    const { snapshot } = (await callApi(url, 'POST', { body: { snapshot: { volume_id, force: true } } }))
      .body;
    await until(
      'the snapshot',
      async () => (await callApi(`${url}/${snapshot.id}`, 'GET')).body.snapshot.status === 'available',
    );
  };
  t.is(await snapshot(), 'active');
  await snapshotVolume();
  const takePoint = async () =>
    (await callApi(`${other.url}/cluster/v1/volumes/${volume_id}/restore-points`, 'POST', { body: {} })).body;
  t.like(await takePoint(), { isQuiesced: true });
  t.is(agent.holders.size, 0);
  machine.agent = undefined;
  t.like(await takePoint(), { isQuiesced: false });
  const refused = await act({ createImage: { name: 's' } });
  t.is(refused.status, 409);
  t.regex(refused.text, /os_require_quiesce demands: it runs no guest agent/);
  await snapshotVolume();
  t.deepEqual(seen, [true, true, false]);
});

test('a freeze ends at the cut and after a failure, and one that ended early does not count', async (t) => {
  const { id, agent, guests } = await withGuest(t);
  const thawed = () => until('the thaw', () => agent.holders.size === 0, 10_000);
  const cutting = async (onCut) => {
    t.is(agent.holders.size, 1);
    onCut();
    return thawed();
  };
  t.deepEqual(await guests.withFrozen(id, {}, cutting), { isQuiesced: true, value: true });
  await t.throwsAsync(
    guests.withFrozen(id, {}, () => Promise.reject(new ShoalError('DISK_FULL', 'full'))),
    { code: 'DISK_FULL' },
  );
  t.is(agent.holders.size, 0);
  const early = async () => agent.holders.clear();
  t.like(await guests.withFrozen(id, {}, early), { isQuiesced: false });
  await t.throwsAsync(guests.withFrozen(id, { required: true }, early), { code: 'CONFLICT' });
});

test('changePassword: the guest agent sets it, and the status codes are those of Nova', async (t) => {
  const { cloud, id, other, machine, agent, act } = await withGuest(t, { os_admin_user: 'debian' });
  const change = async (adminPass, token) => (await act({ changePassword: { adminPass } }, token)).status;
  t.is(await change('x'.repeat(1024)), 202);
  t.is(await change('sesame'), 202);
  for (const bad of ['a\nroot:b', 'x'.repeat(1025), 7, undefined]) t.is(await change(bad), 400);
  t.is(await change('theirs', 'member:p2'), 404);
  await act({ lock: null });
  t.is(await change('locked'), 409);
  await act({ unlock: null });
  t.deepEqual(agent.passwords, { debian: 'sesame' });
  t.notRegex(
    JSON.stringify([await cloud.records.servers.get('p1', id), await cloud.records.boots.get(id, 'boot')]),
    /sesame/,
  );
  machine.agent = undefined;
  t.is(await change('none'), 501);
  await act({ 'os-stop': null });
  await untilStatus(other, id, 'SHUTOFF');
  t.is(await change('stopped'), 409);
});

test('copies of local disks share a hidden disk, which goes with the last point or the server', async (t) => {
  const { cloud, id, host, other, machine, guests } = await withGuest(t);
  const textOf = async ({ ref }) =>
    String(Buffer.from((await Array.fromAsync(cloud.disks.read(ref)))[0].bytes)).replaceAll('\0', '');
  const copy = async (pointId, text, options) => {
    machine.files.root = text;
    return (await guests.copyLocalDisks(id, pointId, options))[0];
  };
  const order = [];
  const alongside = async (onCut) => {
    machine.files.root = 'too late';
    order.push('alongside');
    onCut();
  };
  const copies = [
    await copy('a', 'one', { alongside, onCut: () => order.push('cut') }),
    await copy('b', 'two'),
    await copy('c', 'two'),
  ];
  t.deepEqual(await Promise.all(copies.map(textOf)), ['one', 'two', 'two']);
  t.deepEqual(order, ['alongside', 'cut']);
  t.is(new Set(copies.map(({ ref }) => ref.diskId)).size, 1);
  for (const pointId of ['a', 'b', 'b', 'c']) await guests.releaseLocalCopies(id, pointId);
  t.deepEqual(cloud.disks.stored(), []);

  // The release comes while the host is still copying.
  host.hypervisor.onStep = (step) => step === 'copy' && guests.releaseLocalCopies(id, 'd');
  await t.throwsAsync(copy('d', 'three'));
  host.hypervisor.onStep = undefined;
  t.deepEqual(cloud.disks.stored(), []);

  const last = await copy('e', 'two');
  await other.call('DELETE', `/v2.1/servers/${id}`);
  await untilGone(other, id);
  t.deepEqual([cloud.disks.stored(), await textOf(last)], [[`${last.ref.diskId}/e`], 'two']);
  await guests.releaseLocalCopies(id, 'e');
  t.deepEqual([cloud.disks.stored(), await cloud.records.copies.get(id, 'copies')], [[], undefined]);
});

test('a full copy that fails at its end leaves no mark that the next could trust', async (t) => {
  const { cloud, id, machine, guests } = await withGuest(t);
  machine.files.root = 'one';
  const [{ ref }] = await guests.copyLocalDisks(id, 'a');
  machine.files.root = 'two';
  const { change } = cloud.records.copies;
  cloud.records.copies.change = (...[serverId, key, next]) =>
    change(serverId, key, (record) => {
      if (next(record)?.disks[0].mark === 'two') throw new ShoalError('QUORUM_MISSED', 'lost');
      return next(record);
    });
  await t.throwsAsync(guests.copyLocalDisks(id, 'b'), { code: 'QUORUM_MISSED' });
  machine.files.root = 'one';
  await guests.copyLocalDisks(id, 'c');
  const [{ bytes }] = await Array.fromAsync(cloud.disks.read({ ...ref, snapshotId: 'c' }));
  t.regex(String(Buffer.from(bytes)), /^one/);
});

test('a guest whose freeze is not answered is thawed', async (t) => {
  const { id, agent, guests, loses } = await withGuest(t);
  loses.add('guest.freeze');
  t.like(await guests.withFrozen(id, {}, async () => 7), { isQuiesced: false, value: 7 });
  await until('the thaw', () => agent.holders.size === 0, 10_000);
});
