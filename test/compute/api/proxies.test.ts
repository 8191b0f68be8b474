/** Nova's proxies for the Image, Network and Block Storage services. */
import test from 'ava';
import { until } from '../../until.ts';
import { boot } from '../calls.ts';
import { callApi } from '../cloud.ts';
import { addNetwork, neutron, serverPorts } from '../networks.ts';
import { nowText, uuidOf, withStoredServers } from './stored-servers.ts';

const running = { isIdle: false, hasFabric: true, through: undefined };

test('the image proxy shows and filters images in the words of Nova', async (t) => {
  const { cloud, host, user } = await withStoredServers(t);
  const properties = { instance_uuid: 's', image_type: 'backup', auto_disk_config: 'True' };
  const add = (fields) => cloud.addImage(fields, Buffer.from('abc'));
  const { id } = await add({
    name: 'b',
    status: 'saving',
    minRamMiB: 5,
    minDiskGiB: 2,
    updatedAtMs: 60_000,
    properties,
  });
  const list = async (query) => (await user(35).get(`/images/detail?${query}`)).images;
  for (const query of `name=b status=Saving type=backup server=http://x/s minRam=5 minDisk=2 changes-since=1970-01-01T00:01 marker=${cloud.image.id}`.split(
    ' ',
  ))
    t.deepEqual(
      (await list(query)).map((image) => image.id),
      [id],
      query,
    );
  t.like((await user(35).get(`/images/${id}`)).image, {
    status: 'SAVING',
    progress: 50,
    metadata: properties,
    'OS-EXT-IMG-SIZE:size': 3,
    'OS-DCF:diskConfig': 'AUTO',
    server: { id: 's', links: [{ href: `${host.url}/compute/v2.1/servers/s` }] },
    links: [
      { href: `${host.url}/compute/v2.1/images/${id}` },
      { rel: 'bookmark' },
      { rel: 'alternate', type: 'application/vnd.openstack.image', href: `${host.url}/image/images/${id}` },
    ],
  });
  await add({ status: 'queued', data: null, properties: { auto_disk_config: 'no' } });
  await add({ status: 'deactivated' });
  t.like(await list('status=queued'), [
    { status: 'SAVING', progress: 25, 'OS-EXT-IMG-SIZE:size': 0, 'OS-DCF:diskConfig': 'MANUAL' },
  ]);
  t.like(await list('status=unknown'), [{ progress: 0, server: undefined, 'OS-DCF:diskConfig': undefined }]);
});

test("the image proxy deletes, and an image's metadata may shrink but not grow beyond the quota", async (t) => {
  const { cloud, user, admin, answers, journal } = await withStoredServers(t);
  const { images, image } = cloud;
  images.delete = (_principal, id) => images.discard(id);
  images.changeProperties = async (_principal, id, next) =>
    Object.assign(await images.find(id), { properties: next(image.properties) });
  const path = `/images/${image.id}/metadata`;
  const body = { metadata: { a: '1', b: '2', c: '3' } };
  t.deepEqual(await user(35).ok('PUT', path, body), body);
  await admin().ok('PUT', '/os-quota-sets/p1', { quota_set: { metadata_items: 1 } });
  await answers(
    user(35),
    [403, `PUT ${path}/d`, { meta: { d: '4' } }],
    [200, `PUT ${path}/b`, { meta: { b: '4' } }],
    [204, `DELETE ${path}/a`],
  );
  t.deepEqual(await user(35).get(path), { metadata: { b: '4', c: '3' } });
  t.deepEqual(await user(35).get(`${path}/b`), { meta: { b: '4' } });
  await answers(user(35), [204, `DELETE /images/${image.id}`], [404, `GET ${path}`]);
  t.deepEqual(journal().slice(-2), [
    ['image.update', image.id],
    ['image.delete', image.id],
  ]);
});

test('the security group proxy shows ingress rules, with every port and address spelled out', async (t) => {
  const { host, user, admin, answers, journal } = await withStoredServers(t);
  const old = user(35);
  const named = (name) => ({ security_group: { name, description: 'd' } });
  const { id } = (await old.ok('POST', '/os-security-groups', named('a'))).security_group;
  const path = `/os-security-groups/${id}`;
  t.deepEqual((await old.ok('PUT', path, named('b'))).security_group, {
    id,
    name: 'b',
    description: 'd',
    tenant_id: 'p1',
    rules: [],
  });
  t.deepEqual(journal(), [
    ['security_group.create', id, { name: 'a' }],
    ['security_group.update', id],
  ]);
  const rules = async () => (await old.get(path)).security_group.rules;
  for (const [asked, from_port, to_port] of [
    [{ ip_protocol: 'tcp' }, 1, 65535],
    [{ ip_protocol: 'udp' }, 1, 65535],
    [{ ip_protocol: 'tcp', from_port: '22', to_port: 23 }, 22, 23],
    [{ ip_protocol: 'icmp', from_port: 8, to_port: 1 }, 8, 1],
    [{ group_id: id }, null, null],
  ]) {
    const { security_group_rule: rule } = await old.ok('POST', '/os-security-group-rules', {
      security_group_rule: { parent_group_id: id, ...asked },
    });
    t.like(rule, { ip_protocol: asked.ip_protocol ?? null, from_port, to_port });
    t.deepEqual(
      [rule.group, rule.ip_range],
      asked.group_id ? [{ name: 'b', tenant_id: 'p1' }, {}] : [{}, { cidr: '0.0.0.0/0' }],
    );
    t.deepEqual(await rules(), [rule]);
    await old.ok('DELETE', `/os-security-group-rules/${rule.id}`);
    t.deepEqual(
      journal(),
      ['create', 'delete'].map((verb) => [`security_group_rule.${verb}`, rule.id]),
    );
  }
  for (const ethertype of ['IPv4', 'IPv6'])
    await neutron(host, 'POST', 'security-group-rules', {
      security_group_rule: { security_group_id: id, direction: 'ingress', ethertype },
    });
  t.deepEqual((await rules()).map(({ ip_range }) => ip_range.cidr).sort(), ['0.0.0.0/0', '::/0']);
  for (const query of ['', 'all_tenants'])
    t.is(
      (await admin(35).get(`/os-security-groups?${query}`)).security_groups.some((one) => one.id === id),
      query !== '',
    );
  await answers(
    old,
    [400, 'GET /os-security-groups/x'],
    [400, 'POST /os-security-groups', named('default')],
    [400, `PUT ${path}`, named('default')],
    [202, `DELETE ${path}`],
    [404, `GET ${path}`],
  );
  t.deepEqual(journal().at(-1), ['security_group.delete', id]);
  await neutron(host, 'PUT', 'quotas/p1', { quota: { security_group: 0, floatingip: 0 } }, 'admin');
  await answers(old, [403, 'POST /os-security-groups', named('c')]);
});

test('the network proxies list pools and networks, and put addresses and groups on the right port', async (t) => {
  const { cloud, host, user, admin, answers, journal, store } = await withStoredServers(t, running);
  const old = user(35);
  const outside = await addNetwork(
    host,
    { name: 'out', 'router:external': true, is_default: true },
    { cidr: '203.0.113.0/24' },
    'admin',
  );
  const { id: routed } = await neutron(host, 'GET', 'auto-allocated-topology/p1');
  const closed = await addNetwork(host, { name: 'closed' }, { cidr: '10.1.0.0/30' });
  const { id } = await boot(host, cloud, { networks: [{ uuid: closed }, { uuid: routed }] });
  t.deepEqual(await old.get('/os-floating-ip-pools'), { floating_ip_pools: [{ name: 'out' }] });
  for (const [label, network] of Object.entries({ out: outside, closed }))
    t.deepEqual(await old.get(`/os-networks/${network}`), { network: { id: network, label, cidr: null } });
  t.is((await old.get('/os-tenant-networks')).networks.length, 3);
  await old.ok('POST', '/os-security-groups', { security_group: { name: 'web' } });
  t.deepEqual(
    (await admin().get(`/servers/${id}/os-security-groups`)).security_groups.map(({ name }) => name),
    ['default'],
  );
  journal();
  const { floating_ip } = await old.ok('POST', '/os-floating-ips', { pool: 'out' });
  t.like(floating_ip, { pool: 'out', fixed_ip: null, instance_id: null });
  const [address, path, action] = [
    floating_ip.ip,
    `/os-floating-ips/${floating_ip.id}`,
    `POST /servers/${id}/action`,
  ];
  const port = (await serverPorts(host)).find(({ network_id }) => network_id === routed);
  const fixed_ip = port.fixed_ips[0].ip_address;
  const bare = `POST /servers/${(await store({ host: null })).id}/action`;
  await answers(
    old,
    [404, `GET /os-networks/${uuidOf(1)}`],
    [404, 'POST /os-floating-ips', { pool: 'x' }],
    [404, action, { addFloatingIp: { address: 'x'.repeat(255) } }],
    [400, action, { addFloatingIp: { address: 'x'.repeat(256) } }],
    [400, action, { addFloatingIp: { address: ' ' } }],
    [400, action, { addFloatingIp: { address } }],
    [400, bare, { addFloatingIp: { address } }],
    [400, bare, { addSecurityGroup: { name: 'web' } }],
    [400, action, { addFixedIp: { networkId: outside } }],
    [400, action, { addFixedIp: { networkId: closed } }],
    [202, action, { addFixedIp: { networkId: routed } }],
    [202, action, { addFloatingIp: { address, fixed_address: fixed_ip } }],
    [409, bare, { removeFloatingIp: { address } }],
  );
  t.deepEqual(await old.get(path), { floating_ip: { ...floating_ip, fixed_ip, instance_id: id } });
  await answers(
    old,
    [202, action, { removeFloatingIp: { address } }],
    [202, action, { removeFixedIp: { address: fixed_ip } }],
    [202, action, { addSecurityGroup: { name: 'web' } }],
    [202, action, { removeSecurityGroup: { name: 'web' } }],
    [202, `DELETE ${path}`],
    [404, `GET ${path}`],
  );
  t.deepEqual(journal(), [
    ['floatingip.create', floating_ip.id, { address }],
    ['server.addFixedIp', id, { port: port.id }],
    ['server.addFloatingIp', id, { address }],
    ['server.removeFloatingIp', id, { address }],
    ['server.removeFixedIp', id, { address: fixed_ip }],
    ['server.addSecurityGroup', id, { name: 'web' }],
    ['server.removeSecurityGroup', id, { name: 'web' }],
    ['floatingip.delete', floating_ip.id],
  ]);
});

test('the volume proxy shows attachments, forces a snapshot, and reports a quota with 403', async (t) => {
  const { cloud, host, user, answers, journal } = await withStoredServers(t, running);
  const old = user(35);
  const { volume } = await old.ok('POST', '/os-volumes', { volume: { size: 1, display_description: 'd' } });
  const { id } = volume;
  t.deepEqual([volume.attachments, volume.displayDescription, volume.createdAt], [[{}], 'd', nowText]);
  t.deepEqual(journal(), [['volume.create', id]]);
  const available = (path) =>
    until(path, async () => Object.values(await old.get(path))[0].status === 'available');
  await available(`/os-volumes/${id}`);
  const server = await boot(host, cloud, { block_device_mapping: [{ volume_id: id, device_name: 'vdb' }] });
  t.deepEqual((await old.get(`/os-volumes/${id}`)).volume.attachments, [
    { id, volumeId: id, serverId: server.id, device: '/dev/vdb' },
  ]);
  const { snapshot } = await old.ok('POST', '/os-snapshots', { snapshot: { volume_id: id, force: true } });
  await available(`/os-snapshots/${snapshot.id}`);
  await callApi(`${host.url}/volume/v3/os-quota-sets/p1`, 'PUT', {
    token: 'admin',
    body: { quota_set: { volumes: 1 } },
  });
  await answers(
    old,
    [403, 'POST /os-volumes', { volume: { size: 1 } }],
    [400, 'POST /os-snapshots', { snapshot: { volume_id: id } }],
    [202, `DELETE /os-snapshots/${snapshot.id}`],
  );
  t.deepEqual(
    journal()
      .filter(([, target]) => target === snapshot.id)
      .map(([action]) => action),
    ['snapshot.create', 'snapshot.delete'],
  );
});
