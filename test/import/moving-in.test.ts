/** What an imported server keeps, and how the commands get past a host that dies. Through the APIs of fake hosts. */
import test from 'ava';
import { guestUuidOf } from '../../agent/compute/record/guest-identity.ts';
import { sameMachine } from '../../agent/compute/rewind/same-machine.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { exportServer } from '../../cli/export/export-server.ts';
import { importServer } from '../../cli/server/import-file.ts';
import { buildFaults } from '../../proto/build-faults.ts';
import { buildServer, isLostBuild } from '../../proto/client/build.ts';
import { createServer } from '../../proto/client/launch.ts';
import { neutron } from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { untilSettled } from '../fake/idle.ts';
import { clientOf, open } from './rig.ts';
import { domain, domainDisk } from './samples.ts';

let said = '';
const { write: writeError } = process.stderr;
test.before(() => {
  process.stderr.write = (text) => {
    said += text;
    return true;
  };
});
test.after.always(() => {
  process.stderr.write = writeError;
});

const uuid = '00112233-4455-6677-8899-aabbccddeeff';
const machine = ({ write, sparse }, { id = uuid, devices = '' } = {}) => {
  sparse('d', MiB, { 0: 'boot' });
  const text = domain({ devices: domainDisk('vda', 'd', 'raw', '<serial>LIC,1</serial>') + devices });
  return write('db.xml', text.replace('<os>', `<uuid>${id}</uuid>$&`));
};
const seenBy = ({ a }, id) => {
  const { guestUuid, disks } = a.hypervisor.disk.get(id).definition;
  return [guestUuid, disks[0].serial];
};

test("a guest sees its UUID and serial number, which give it nothing of another project's server", async (t) => {
  const cloud = await open(t);
  const { rig, member } = cloud;
  const first = await importServer(member, machine(cloud), {});
  t.like(first.result, { isComplete: true, whole: { server: 1 } });
  t.deepEqual(seenBy(rig, first.id), [uuid, 'LIC,1']);

  const other = clientOf(rig, 'member:p2');
  const twin = await importServer(other, machine(cloud, { id: first.id }), {});
  t.deepEqual(
    [seenBy(rig, first.id), seenBy(rig, twin.id)],
    [
      [uuid, 'LIC,1'],
      [first.id, 'LIC,1'],
    ],
  );
  const record = await rig.cloud.records.servers.get('p2', twin.id);
  t.is(guestUuidOf(record), twin.id, 'its instance id is its own');
  await t.throwsAsync(other.compute.call('GET /servers/:serverId', { serverId: first.id }), {
    code: 'NOT_FOUND',
  });
  const copyOf = (isNewInstance) =>
    sameMachine({ name: 'db', saved: { record, nics: [] }, isNewInstance }, []);
  t.deepEqual([copyOf(false).smbiosUuid, copyOf(true).smbiosUuid], [first.id, undefined]);

  const volume = { size: 1, 'shoal:serial': 'a\nb' };
  await t.throwsAsync(member.volume.call('POST /volumes', { body: { volume } }), { code: 'BAD_REQUEST' });
  const server = {
    name: 's',
    flavorRef: '1',
    imageRef: rig.cloud.image.id,
    'shoal:smbios_uuid': `${uuid},x=1`,
  };
  await t.throwsAsync(createServer(member, server), { code: 'BAD_REQUEST' });
});

test('before every host is upgraded, an import works and says what it does not keep', async (t) => {
  const cloud = await open(t, undefined, { formats: fixedFormats(9) });
  const { id } = await importServer(cloud.member, machine(cloud), {});
  const { volumeId } = (await cloud.rig.record(id)).disks[0];
  t.deepEqual(seenBy(cloud.rig, id), [undefined, volumeId]);
  t.regex(said, /the serial number of disk vda.* is not kept.*its SMBIOS UUID is not kept/s);
});

test('an import that is run again succeeds only with the options that made the server', async (t) => {
  const cloud = await open(t);
  const path = machine(cloud);
  const again = (options) => importServer(cloud.member, path, options);
  const same = { property: { hw_disk_bus: 'sata' }, flavor: '1' };
  const { id } = await again(same);
  t.like(await again(same), { id });
  await neutron.network.create(cloud.member, { name: 'dmz' });
  await t.throwsAsync(again({ property: { hw_disk_bus: 'virtio' } }), {
    message: /another --property.*server hardware/,
  });
  await t.throwsAsync(again({ flavor: '2' }), { message: /another --flavor/ });
  await t.throwsAsync(again({ network: ['dmz'] }), { message: /another --network/ });
  await t.throwsAsync(again({ newMacs: true }), { message: /For a second copy, add --name/ });
});

test('each NIC can be mapped, no guess joins two networks, and a smaller MTU is named', async (t) => {
  const cloud = await open(t);
  const nic = (group, last, more = '') =>
    `<interface type='network'><mac address='52:54:00:00:00:0${last}'/><source network='ovs' portgroup='${group}'/>${more}</interface>`;
  const path = machine(cloud, { devices: nic('a', 1) + nic('b', 2, "<mtu size='9000'/>") });
  for (const name of ['ovs', 'br0', 'lan']) await neutron.network.create(cloud.member, { name });
  const plan = (network, property?) => importServer(cloud.member, path, { dryRun: true, network, property });
  const networksOf = async (...rules) => (await plan(rules)).nics.map(({ network }) => network);
  await t.throwsAsync(plan([]), { message: /Add --network "ovs\/a=NETWORK" --network "ovs\/b=NETWORK"$/ });
  await t.throwsAsync(plan(['ovs/a=br0']), { message: /Add --network "br0=NETWORK"$/ });
  await t.throwsAsync(plan(['nic3=lan']), { message: /Its NICs are: nic0 on "ovs\/a", nic1/ });
  t.deepEqual(await networksOf('ovs/a=lan'), ['lan', 'ovs', 'br0']);
  t.deepEqual(await networksOf('ovs=lan', 'nic1=ovs'), ['lan', 'ovs', 'br0']);
  const notes = (await plan(['ovs=lan'])).notes.join('\n');
  t.regex(notes, /"ovs\/a" and "ovs\/b" were apart/);
  t.regex(notes, /nic0 moves from an MTU of 1500 to "lan", whose MTU is 1450/);
  const withVirtio = (await plan(['lan'], { hw_vif_model: 'virtio' })).notes.filter((note) =>
    /MTU/.test(note),
  );
  t.regex(withVirtio.join('\n'), /^Its nic1 moves from an MTU of 9000.*$/);
});

test("a NIC that goes to the project's only network by a guess says so", async (t) => {
  const cloud = await open(t);
  await neutron.network.create(cloud.member, { name: 'lan' });
  const notesOf = async (network?) =>
    (await importServer(cloud.member, machine(cloud), { dryRun: true, network })).notes.join();
  t.regex(await notesOf(), /"br0" becomes the project's only one, "lan"/);
  t.is(await notesOf(['lan']), '');
});

test('a rewind and a copy keep the UUID and the serial number', async (t) => {
  const cloud = await open(t);
  const { ok, take, reaches } = cloud.rig;
  const { id } = await importServer(cloud.member, machine(cloud), {});
  const path = `/servers/${id}`;
  const to = (await take(path)).id;
  for (const more of [{}, { as: 'copy' }]) {
    const answer = await ok('POST', `${path}/rewind`, { to, ...more });
    await reaches(answer.id, 'ACTIVE');
    t.deepEqual(seenBy(cloud.rig, answer.id), [uuid, 'LIC,1']);
  }
});

test('an export keeps the UUID, the serial number, a NIC that is down, and networks of one name apart', async (t) => {
  const cloud = await open(t);
  const { member, at } = cloud;
  const ids = [];
  for (const cidr of ['10.5.0.0/24', '10.6.0.0/24']) {
    const { id } = await neutron.network.create(member, { name: 'lan' });
    await neutron.subnet.create(member, { network_id: id, cidr, ip_version: 4 });
    ids.push(id);
  }
  const devices = "<interface type='bridge'><source bridge='br1'/><link state='down'/></interface>";
  const network = [`br1=${ids[0]}`, `br0=${ids[1]}`];
  await exportServer(
    member,
    await importServer(member, machine(cloud, { devices }), { network }),
    at('o.ova'),
  );
  const plan = await importServer(member, at('o.ova'), { dryRun: true, network: [`nic0=${ids[0]}`, ids[1]] });
  t.like(plan, { smbios_uuid: uuid, disks: [{ serial: 'LIC,1' }], nics: ids.map((source) => ({ source })) });
  t.regex(plan.notes.join(), new RegExp(`${ids[0]}" was disconnected`));
  t.notRegex(plan.notes.join(), /Not carried over/);
});

const isCreate = ({ method, path }) => method === 'POST' && path.endsWith('/servers');

test('an import whose server loses its host builds it on another, with the same data and ports', async (t) => {
  const cloud = await open(t);
  const { rig } = cloud;
  const doomed = await rig.cloud.addHost('doomed', { hasFabric: true, isIdle: true });
  rig.cloud.setState(rig.a.id, 'draining');
  let creates = 0;
  const client = clientOf(rig, 'member:p1', async (request, send) => {
    const response = await send();
    if (!isCreate(request) || ++creates > 1) return response;
    const { id } = (await response.json()).server;
    await untilSettled('it has a host', async () => (await rig.record(id)).host === doomed.id);
    await doomed.kill();
    rig.cloud.setState(rig.a.id, 'alive');
    throw new ShoalError('UNREACHABLE', 'The answer was lost');
  });
  const { id, status } = await importServer(client, machine(cloud), {});
  t.deepEqual(
    [status, creates, await cloud.counts(), await cloud.wordsOf(id)],
    ['ACTIVE', 2, [1, 1, 1], [{ 0: 'boot' }]],
  );
});

test('a lost answer makes no second server, and only a build that a host has lost is repeated', async (t) => {
  const states = [];
  const asked = [];
  const api = {
    compute: {
      at: () => api.compute,
      async call(line, { serverId }) {
        if (line.startsWith('DELETE')) states[serverId] = undefined;
        else if (states[serverId]) return { server: { id: serverId, ...states[serverId] } };
        else throw new ShoalError('NOT_FOUND', 'No such server');
      },
    },
  };
  const build = (...outcomes) =>
    buildServer(
      { ...api, say() {} },
      {
        async create() {
          const { isAnswerLost, ...state } = outcomes.shift();
          asked.push(state.status);
          states.push(state.status && state);
          if (isAnswerLost) throw new ShoalError('UNREACHABLE', 'The answer was lost');
          return String(states.length - 1);
        },
        find: async () => ({ id: String(states.length - 1) }),
      },
    );
  const failed = (message) => ({ status: 'ERROR', fault: { message } });
  await build({ isAnswerLost: true }, failed(buildFaults.hostDown), { status: 'ACTIVE', isAnswerLost: true });
  t.deepEqual([asked.length, states.filter(Boolean)], [3, [{ status: 'ACTIVE' }]]);
  await t.throwsAsync(build(failed('No valid host was found.')), { code: 'NO_CAPACITY' });
  await t.throwsAsync(build({}), { code: 'NOT_FOUND' }, 'a user has deleted it');
  t.false(isLostBuild({ status: 'UNKNOWN', 'OS-SRV-USG:launched_at': '2026-01-01T00:00:00' }));
});
