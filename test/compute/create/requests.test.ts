import test from 'ava';
import {
  checkImageFits,
  checkRequest,
  countsOf,
  hostNameOf,
  isBase64,
  nicRequestsOf,
} from '../../../agent/compute/server/server-request.ts';
import { until } from '../../until.ts';
import { uuidOf, withStoredServers } from '../api/stored-servers.ts';
import { boot, hostOf, serverBody } from '../calls.ts';
import { addNetwork, serverPorts } from '../networks.ts';
import { aFlavor } from '../samples.ts';

const running = { isIdle: false, hasFabric: true, through: undefined };
const [uuid, port] = [uuidOf('a'), uuidOf('b')];

test('a port, a fixed IP and a host name are for one server, of up to 50 with up to 16 interfaces', (t) => {
  const fixed = { uuid: uuid.toUpperCase(), fixed_ip: 'ip' };
  t.deepEqual(nicRequestsOf({ networks: [fixed, { port }] }, 1), [
    { networkId: uuid, fixedIp: 'ip' },
    { portId: port },
  ]);
  t.is(nicRequestsOf({ networks: [{}] }, 1), 'default');
  t.is(nicRequestsOf({ networks: Array(16).fill({ uuid }) }, 2).length, 16);
  for (const [message, networks, count = 1] of [
    [/cannot share/, [fixed], 2],
    [/cannot share/, [{ port }], 2],
    [/has its own/, [{ ...fixed, port }]],
    [/twice/, [{ port }, { port }]],
    [/port uuid/, [{ port: 'x' }]],
    [/network uuid .*\(\)/, [{}, { fixed_ip: 'ip' }]],
    [/at most 16/, Array(17).fill({ uuid })],
  ])
    t.throws(() => nicRequestsOf({ networks }, count), { message });
  t.deepEqual(countsOf({ max_count: '50' }), { min: 1, max: 50 });
  t.throws(() => countsOf({ min_count: 0 }), { message: />= 1/ });
  t.notThrows(() => checkRequest({ hostname: 'h', max_count: 1 }));
  for (const count of ['min_count', 'max_count'])
    t.throws(() => checkRequest({ hostname: 'h', [count]: 2 }), { message: /share a hostname/ });
  t.throws(() => checkRequest({ trusted_image_certificates: ['c'] }), { message: /no key manager/ });
});

test('Base64 may lack its padding and have line breaks, and a host name is one DNS label', (t) => {
  for (const text of ['YQ', 'YQ==', 'YWI', 'YW\nI=', '+/+/YWJj']) t.true(isBase64(text), text);
  for (const text of ['Y', 'YQ=', 'YQ==YQ==']) t.false(isBase64(text), text);
  t.is(hostNameOf('--Ébène_1!--', 'id'), 'ebene-1');
  t.is(hostNameOf(`${'a'.repeat(61)}--b`, 'id'), 'a'.repeat(61));
});

test("an image must be an active disk within the flavor's memory and root disk", (t) => {
  const image = {
    status: 'active',
    diskFormat: 'raw',
    properties: {},
    minRamMiB: 128,
    minDiskGiB: 1,
    data: { bytes: 0 },
  };
  const check =
    (fields, diskGiB = 1) =>
    () =>
      checkImageFits({ ...image, ...fields }, { ...aFlavor, diskGiB });
  const [properties, data] = [{ block_device_mapping: '[]' }, { bytes: 2 ** 31 }];
  t.notThrows(check({ minDiskGiB: 99 }, 0));
  t.notThrows(check({ diskFormat: 'iso', properties, data }));
  for (const [message, ...request] of [
    [/not active/, { status: 'deactivated' }],
    [/not active/, { data: null }],
    [/volume-backed/, { properties }],
    [/not a disk/, { diskFormat: 'ari' }],
    [/tar archive/, { diskFormat: 'qcow2', properties: { hypervisor_type: 'lxc' } }],
    [/memory/, { minRamMiB: 129 }],
    [/needs a flavor with a root disk/, { diskFormat: 'iso' }, 0],
    [/disk is too small/, { data }],
    [/disk is too small/, { minDiskGiB: 2 }],
  ])
    t.throws(check(...request), { message });
});

test('a new server has what its request names, and defaults for the rest', async (t) => {
  const { cloud, host, user, record, journal, setLevel } = await withStoredServers(t, running);
  const create = async (fields) => {
    const answer = await user().call('POST', '/servers', serverBody(cloud, { networks: 'auto', ...fields }));
    return { ...answer, ...answer.body, stored: answer.body.server && (await record(answer.body.server.id)) };
  };
  const { server, stored, headers } = await create({ flavorRef: 'http://x/42' });
  t.is(headers.get('location'), `${host.url}/compute/v2.1/servers/${server.id}`);
  t.deepEqual([server.security_groups, stored.nicTags], [[{ name: 'default' }], {}]);
  t.regex(server.adminPass, /^[^\W0O1Il]{12}$/);
  t.like(stored, {
    diskConfig: 'MANUAL',
    accessIPv4: '',
    accessIPv6: '',
    hasUserData: false,
    builder: undefined,
    availabilityZone: null,
    image: { name: 'guest' },
    reservationId: `r-${server.id.slice(0, 8)}`,
  });
  t.deepEqual(journal()[0], [
    'server.create',
    server.id,
    { name: 'one', flavor: 'm1.nano', image: cloud.image.id },
  ]);
  await user(35).ok('POST', '/os-security-groups', { security_group: { name: 'web' } });
  const same = { accessIPv4: '192.0.2.1', accessIPv6: 'fd00::1' };
  const root = { source_type: 'image', uuid: cloud.image.id, tag: 'os' };
  const chosen = await create({
    ...same,
    adminPass: 'pw',
    config_drive: true,
    'OS-DCF:diskConfig': 'AUTO',
    'shoal:smbios_uuid': uuid.toUpperCase(),
    security_groups: [{ name: 'web' }, {}, { name: 'web' }],
    block_device_mapping_v2: [root],
  });
  t.like(chosen.stored, {
    ...same,
    hasConfigDrive: true,
    diskConfig: 'AUTO',
    smbiosUuid: uuid,
    disks: [{ tag: 'os' }],
  });
  t.deepEqual([chosen.server.adminPass, chosen.server.security_groups], ['pw', [{ name: 'web' }]]);
  const { id: imageRef } = await cloud.addImage(
    { properties: { img_config_drive: 'mandatory' } },
    Buffer.from('x'),
  );
  const volume = { source_type: 'blank', destination_type: 'volume', volume_size: 1 };
  t.like((await create({ imageRef, block_device_mapping_v2: [volume] })).stored, {
    hasConfigDrive: true,
    builder: host.id,
  });
  const { reservation_id } = await create({ min_count: 2, return_reservation_id: true });
  t.is((await user().get(`/servers?reservation_id=${reservation_id}`)).servers.length, 2);
  setLevel(1);
  t.regex((await create({})).stored.macAddress, /^fa:16:3e(:[0-9a-f]{2}){3}$/);
  t.is((await create({ networks: 'none' })).stored.macAddress, null);
});

test('a request is refused for what it cannot have, or cannot have before the upgrade', async (t) => {
  const { cloud, user, admin, answers, setLevel } = await withStoredServers(t);
  const refuses = (expected, fields, hints?, minor?) =>
    answers(user(minor), [expected, 'POST /servers', serverBody(cloud, fields, hints)]);
  const imageWith = async (fields) => (await cloud.addImage(fields, Buffer.from('x'))).id;
  const volume = { source_type: 'blank', destination_type: 'volume', volume_size: 1 };
  const mapping = (...block_device_mapping_v2) => ({ block_device_mapping_v2 });
  const existing = { source_type: 'volume', uuid };
  await admin(56).ok('PUT', '/os-quota-sets/p1', { quota_set: { metadata_items: 1, injected_files: 1 } });
  await refuses(403, { metadata: { a: '', b: '' } });
  await refuses(400, { metadata: { 'shoal:priority': 'x' } });
  await refuses(403, { host: 'one' });
  await refuses(/400 Instance group/, {}, { group: uuid });
  await refuses(/400 Instance \S+ could not/, {}, { same_host: uuid });
  await refuses(/400 .*single server/, { 'shoal:smbios_uuid': uuid, max_count: 2 });
  await refuses(
    /400 .*disk_bus ide/,
    mapping({ source_type: 'image', uuid: cloud.image.id, disk_bus: 'ide' }),
  );
  await refuses(/400 .*mapped twice/, mapping(existing, existing));
  await refuses(/400 Snapshot/, mapping({ source_type: 'snapshot', uuid }));
  await refuses(400, mapping({ ...volume, volume_type: 'x' }));
  await refuses(/403 .*26 disks/, mapping(...Array(26).fill(volume)));
  await refuses(/400 .*memory/, {
    imageRef: '',
    ...mapping({ ...volume, source_type: 'image', boot_index: 0, uuid: await imageWith({ minRamMiB: 129 }) }),
  });
  const file = { path: '/a', contents: '' };
  for (const [what, ...personality] of [
    ['count', file, file],
    ['path', { ...file, path: 'é'.repeat(128) }],
    ['content', { ...file, contents: 'A'.repeat(14_000) }],
  ])
    await refuses(new RegExp(`403 Personality file ${what}`), { personality }, {}, 56);
  const imageRef = await imageWith({ properties: { hw_disk_bus: 'scsi' } });
  setLevel(4);
  await refuses(/409 Cannot set shoal:smbios/, { 'shoal:smbios_uuid': uuid });
  await refuses(/409 Cannot put a data volume/, {
    imageRef,
    ...mapping(volume, { ...volume, disk_bus: 'scsi' }),
  });
  await refuses(/409 .*personality/, { personality: [file] }, {}, 56);
  setLevel(1);
  await refuses(/409 .*block device mappings/, mapping(volume));
  await refuses(/409 .*image properties/, { imageRef });
  for (const networks of ['auto', 'none'])
    await refuses(/409 Cannot choose networks/, {
      networks,
      security_groups: [{ name: 'default' }, { name: 'web' }],
    });
});

test('a host that an admin names wins over the zone, which binds the server only if the two agree', async (t) => {
  const { cloud, host, admin, answers } = await withStoredServers(t, running);
  await cloud.addHost('two');
  for (const [fields, zone] of [
    [{ availability_zone: 'nova:two' }, 'nova'],
    [{ availability_zone: 'moon::two' }, null],
    [{ availability_zone: 'nova', host: 'two' }, 'nova'],
    [{ hypervisor_hostname: 'two' }, null],
  ]) {
    const server = await boot(host, cloud, fields, { token: 'admin' });
    t.deepEqual(
      [hostOf(server), (await cloud.records.servers.get('p-admin', server.id)).availabilityZone],
      ['two', zone],
    );
  }
  await answers(admin(), [
    /400 Compute host one two/,
    'POST /servers',
    serverBody(cloud, { host: 'one', hypervisor_hostname: 'two' }),
  ]);
});

test('interfaces keep the tags and addresses of their requests, and follow the host name', async (t) => {
  const { cloud, host, user, answers, journal, addedIn } = await withStoredServers(t, running);
  const net_id = await addNetwork(host, { name: 'n' }, { cidr: '10.1.0.0/24' });
  const { id } = await boot(host, cloud, { networks: [{ uuid: net_id, tag: 'a' }, { uuid: net_id }] });
  const path = `/servers/${id}/os-interface`;
  const fixed_ips = [{ ip_address: '10.1.0.77' }];
  journal();
  const attached = await user().ok('POST', path, { interfaceAttachment: { net_id, fixed_ips, tag: 'c' } });
  const { port_id } = attached.interfaceAttachment;
  t.like(attached.interfaceAttachment, { net_id, fixed_ips, tag: 'c' });
  t.deepEqual(await addedIn(70, `${path}/${port_id}`), { tag: 'c' });
  t.deepEqual(
    (await user().get(path)).interfaceAttachments.map(({ tag }) => tag),
    ['a', null, 'c'],
  );
  t.is((await user().get('/servers/detail')).servers[0].addresses.n.length, 3);
  await answers(user(93, 'p2'), [404, `GET ${path}/${port_id}`]);
  await answers(
    user(),
    [400, `POST ${path}`, { interfaceAttachment: { net_id, port_id } }],
    [400, `POST ${path}`, { interfaceAttachment: { fixed_ips } }],
    [404, `POST ${path}`, { interfaceAttachment: { port_id: port } }],
    [404, `DELETE ${path}/${port}`],
    [202, `DELETE ${path}/${port_id}`],
  );
  t.deepEqual(
    journal(),
    ['attach', 'detach'].map((verb) => [`server.${verb}Interface`, id, { port: port_id }]),
  );
  await until('the port is released', async () => (await serverPorts(host)).length === 2);
  await user().ok('PUT', `/servers/${id}`, { server: { hostname: 'web' } });
  t.like(await serverPorts(host), [{ dns_name: 'web', device_owner: 'compute:nova' }]);
  const { imageRef } = serverBody(cloud).server;
  await user().ok('POST', `/servers/${id}/action`, { rebuild: { imageRef, hostname: 'rebuilt' } });
  t.like(await serverPorts(host), [{ dns_name: 'rebuilt' }]);
});
