import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { openServices } from '../../proto/client/client.ts';
import { deleteServer } from '../../proto/client/launch.ts';
import { ShoalError } from '../../proto/error.ts';
import { until } from '../until.ts';
import { callApi, createServer, showServer, startCloud, untilGone, untilStatus } from './cloud.ts';
import { addNetwork, neutron, serverPorts, startNetworkedCloud } from './networks.ts';

const attach = (host, id, interfaceAttachment) =>
  host.call('POST', `/v2.1/servers/${id}/os-interface`, { body: { interfaceAttachment } });

test('networks: NICs follow the order of the request, and deletion keeps only the port that the user made', async (t) => {
  const { host, boot, nicsOf } = await startNetworkedCloud(t);
  const uuid = await addNetwork(host, { name: '__proto__' }, { cidr: '10.1.0.0/24' });
  const own = await neutron(host, 'POST', 'ports', {
    port: { network_id: uuid, fixed_ips: [{ ip_address: '10.1.0.7' }] },
  });
  const { id, addresses, config_drive } = await boot({
    networks: [{ uuid, fixed_ip: '10.1.0.50' }, { port: own.id }],
  });
  t.like(Object.entries(addresses), [['__proto__', [{ addr: '10.1.0.50' }, { addr: '10.1.0.7' }]]]);
  t.is((await nicsOf(id))[1], own.id);
  t.is(config_drive, '');
  t.is((await host.call('GET', '/v2.1/servers?ip=10.1.0.7')).body.servers.length, 1);
  t.is((await host.call('GET', '/v2.1/servers?ip=10.1.0.8')).body.servers.length, 0);
  await host.call('DELETE', `/v2.1/servers/${id}`);
  await untilGone(host, id);
  t.deepEqual(
    (await neutron(host, 'GET', 'ports')).map((port) => [port.id, port.device_id]),
    [[own.id, '']],
  );
});

test('networks: a refused request leaves no server and no port', async (t) => {
  const { host, cloud, boot } = await startNetworkedCloud(t);
  const uuid = await addNetwork(host, { name: 'small' }, { cidr: '10.1.0.0/29' });
  const foreign = await addNetwork(host, { name: 'foreign' }, { cidr: '10.1.0.0/24' }, 'member:p2');
  await boot({ networks: [{ uuid, fixed_ip: '10.1.0.3' }] });
  const [taken] = await serverPorts(host);
  for (const [status, extra] of [
    [409, { networks: [{ uuid }, { uuid, fixed_ip: '10.1.0.3' }] }],
    [409, { networks: [{ port: taken.id }] }],
    [400, { networks: [{ uuid, fixed_ip: '10.9.0.3' }] }],
    [400, { networks: [{ uuid: foreign }] }],
    [400, { networks: Array(17).fill({ uuid }) }],
    [400, { security_groups: [{ name: 'missing' }] }],
    [409, { networks: [{ uuid }], min_count: 5 }],
  ])
    await t.throwsAsync(createServer(host, cloud, extra), { message: new RegExp(`answered ${status}`) });
  await until('one server', async () => (await host.call('GET', '/v2.1/servers')).body.servers.length === 1);
  t.deepEqual(
    (await serverPorts(host)).map(({ id }) => id),
    [taken.id],
  );
});

test('networks: a server fails, without a port, if no host is connected to its provider network', async (t) => {
  const { host, cloud } = await startNetworkedCloud(t);
  const provider = { shared: true, 'provider:network_type': 'flat', 'provider:physical_network': 'lab' };
  await host.network.topology.publishHost({
    hostId: 'elsewhere',
    tunnel: null,
    physicalNetworks: ['lab'],
    supportsVlan: false,
  });
  const uuid = await addNetwork(host, provider, { cidr: '10.1.0.0/24' }, 'admin:p0');
  const { fault } = await untilStatus(
    host,
    await createServer(host, cloud, { networks: [{ uuid }] }),
    'ERROR',
  );
  t.regex(fault.message, /1 of 1 hosts are not connected to the network/);
  t.deepEqual(await serverPorts(host), []);
});

test('interfaces: a running machine follows attach, detach and the deletion of a port', async (t) => {
  const { host, cloud, boot, nicsOf } = await startNetworkedCloud(t);
  const { id } = await boot();
  const [first] = await nicsOf(id);
  const { port_id } = (await attach(host, id, {})).body.interfaceAttachment;
  t.deepEqual(await nicsOf(id), [first, port_id]);
  const path = `/v2.1/servers/${id}/os-interface/${first}`;
  t.is((await host.call('DELETE', path, { token: 'member:p2' })).status, 404);
  t.is((await host.call('DELETE', path)).status, 202);
  await until('the port is released', async () => (await serverPorts(host)).length === 1);
  t.deepEqual(await nicsOf(id), [port_id]);
  await neutron(host, 'DELETE', `ports/${port_id}`);
  await cloud.fastForwardUntil('the NIC is gone', async () => (await nicsOf(id)).length === 0);
  t.is(host.hypervisor.disk.get(id).starts, 1);
});

test('interfaces: a NIC that the machine refuses leaves no port, and the server stays active', async (t) => {
  const { host, boot } = await startNetworkedCloud(t);
  const { id } = await boot();
  host.hypervisor.attach = () => Promise.reject(new ShoalError('CONFLICT', 'no free slot'));
  t.is((await attach(host, id, {})).status, 409);
  t.is((await serverPorts(host)).length, 1);
  t.is((await showServer(host, id)).status, 'ACTIVE');
});

test('proxies: security groups and floating IPs are added to a server and removed again', async (t) => {
  const { host, boot, act } = await startNetworkedCloud(t);
  const { id } = await boot();
  const post = (path, body) => host.call('POST', `/v2.1/${path}`, { body });
  const group = (await post('os-security-groups', { security_group: { name: 'web' } })).body.security_group;
  const spaced = { security_group: { name: ' two words ' } };
  t.like((await post('os-security-groups', spaced)).body, spaced);
  const security_group_rule = { parent_group_id: group.id, ip_protocol: 'icmp', from_port: -1, to_port: -1 };
  t.like((await post('os-security-group-rules', { security_group_rule })).body, { security_group_rule });
  t.is((await post('os-security-group-rules', { security_group_rule })).status, 400);
  const cidr = '10.2.3.124/24';
  const added = await post('os-security-group-rules', {
    security_group_rule: { ...security_group_rule, cidr },
  });
  const { id: ruleId, ip_range } = added.body.security_group_rule;
  const inNeutron = await callApi(`${host.url}/network/v2.0/security-group-rules/${ruleId}`, 'GET');
  t.deepEqual([ip_range.cidr, inNeutron.body.security_group_rule.remote_ip_prefix], [cidr, cidr]);
  t.is(await act(id, { addSecurityGroup: { name: 'web' } }), 202);
  t.is(await act(id, { removeSecurityGroup: { name: 'default' } }), 202);
  t.is(await act(id, { addSecurityGroup: null }), 400);
  t.is((await host.call('DELETE', `/v2.1/os-security-groups/${group.id}`)).status, 400);

  const { ip: address } = (await post('os-floating-ips', {})).body.floating_ip;
  t.is(await act(id, { addFloatingIp: { address } }), 202);
  const server = await showServer(host, id);
  t.deepEqual(server.security_groups, [{ name: 'web' }]);
  t.is(await act(id, { removeSecurityGroup: { name: 'web' } }), 202);
  t.false('security_groups' in (await showServer(host, id)));
  t.like(Object.values(server.addresses)[0].at(-1), { addr: address, 'OS-EXT-IPS:type': 'floating' });
  t.like((await host.call('GET', '/v2.1/os-floating-ips')).body.floating_ips, [
    { instance_id: id, pool: 'public' },
  ]);
  t.is(await act(id, { removeFloatingIp: { address } }), 202);
  t.is(await act(id, { removeFloatingIp: { address } }), 409);
});

test("floating IPs: a member's network with the same addresses confuses neither Nova's actions nor a deletion", async (t) => {
  const { host, boot, act } = await startNetworkedCloud(t);
  const copy = await addNetwork(host, {}, { cidr: '203.0.113.0/24' });
  const rbac_policy = { object_type: 'network', object_id: copy, action: 'access_as_external' };
  await neutron(host, 'POST', 'rbac-policies', {
    rbac_policy: { ...rbac_policy, target_tenant: 'a'.repeat(32) },
  });
  const [outside] = await neutron(host, 'GET', 'networks?name=public');
  const allocate = (floating_network_id, floating_ip_address) =>
    neutron(
      host,
      'POST',
      'floatingips',
      { floatingip: { floating_network_id, floating_ip_address, project_id: 'p1' } },
      'admin:p0',
    );
  const address = '203.0.113.77';
  const [twin, real] = [await allocate(copy, address), await allocate(outside.id, address)];
  const { id: uuid } = await neutron(host, 'GET', 'auto-allocated-topology/p1');
  const server = await boot({ networks: [{ uuid }], metadata: { 'shoal:floating-ip': address } });
  const [port] = await serverPorts(host);
  const associate = () =>
    neutron(host, 'PUT', `floatingips/${real.id}`, { floatingip: { port_id: port.id } });
  t.is(await act(server.id, { addFloatingIp: { address } }), 409);
  await associate();
  t.is(await act(server.id, { removeFloatingIp: { address } }), 202);

  await associate();
  const client = openServices(({ path, headers, ...request }) =>
    fetch(host.url + path, { ...request, headers: { ...headers, 'x-auth-token': 'member:p1' } }),
  );
  await deleteServer({ ...client, projectId: 'p1' }, await showServer(host, server.id));
  t.deepEqual(
    (await neutron(host, 'GET', 'floatingips')).map(({ id }) => id),
    [twin.id],
  );
});

test("networks: a shared network's owner may delete a port, and the other project's server runs on without it", async (t) => {
  const { host, boot } = await startNetworkedCloud(t);
  const uuid = await addNetwork(
    host,
    { shared: true, project_id: 'p2' },
    { cidr: '10.1.0.0/24' },
    'admin:p0',
  );
  const { id } = await boot({ networks: [{ uuid }] });
  const [port] = await neutron(host, 'GET', 'ports', undefined, 'member:p2');
  t.false('binding:host_id' in port);
  t.is(
    (await callApi(`${host.url}/network/v2.0/ports/${port.id}`, 'DELETE', { token: 'member:p2' })).status,
    204,
  );
  const { status, addresses } = await showServer(host, id);
  t.deepEqual([status, addresses], ['ACTIVE', {}]);
});

/** Serves the metadata handler on loopback, as if every request came through `port`. */
const metadataFor = async (t, host, port) => {
  const listener = createHttpServer((request, response) => host.fabric.metadata(port, request, response));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => listener.close());
  return async (path, init?) => {
    const answer = await fetch(`http://127.0.0.1:${listener.address().port}${path}`, init);
    return answer.ok ? answer.text() : answer.status;
  };
};

test('metadata: a guest reads its own documents in both forms and posts its password once', async (t) => {
  const { host, boot, nicsOf } = await startNetworkedCloud(t);
  const uuid = await addNetwork(host, { name: 'static' }, { cidr: '10.1.0.0/23', enable_dhcp: false });
  const { keypair } = (await host.call('POST', '/v2.1/os-keypairs', { body: { keypair: { name: 'k' } } }))
    .body;
  const { id, config_drive } = await boot({
    name: 'Web 22.04',
    key_name: 'k',
    user_data: btoa('hello'),
    networks: [{ uuid, fixed_ip: '10.1.0.9' }],
  });
  t.is(config_drive, 'True', 'without DHCP the guest needs the drive');
  const get = await metadataFor(t, host, { id: (await nicsOf(id))[0], deviceId: id });
  t.like(JSON.parse(await get('/openstack/2018-08-27/meta_data.json')), {
    uuid: id,
    hostname: 'web-22-04',
    admin_pass: undefined,
  });
  t.like(JSON.parse(await get('/openstack/latest/network_data.json')).networks, [
    { type: 'ipv4', ip_address: '10.1.0.9', netmask: '255.255.254.0', routes: [{ gateway: '10.1.0.1' }] },
  ]);
  for (const [path, expected] of [
    ['/openstack/latest/user_data', 'hello'],
    ['/latest', 'meta-data/\nuser-data'],
    ['/2009-04-04/meta-data/local-ipv4', '10.1.0.9'],
    ['/latest/meta-data/public-keys/', '0=k'],
    ['/latest/meta-data/public-keys/0/openssh-key', keypair.public_key],
    ['/ec2/latest/meta-data/public-keys/0', 'openssh-key'],
    ['/latest/meta-data/ami-launch-index', '0'],
    ['/latest/meta-data/block-device-mapping', 'ami\nroot'],
    ['/1.0/meta-data/placement', 404],
    ['/openstack/2012-08-10', 'meta_data.json\nuser_data'],
    ['/openstack/latest/vendor_data2.json', '{"static":{}}'],
    ['/openstack/latest/constructor', 404],
    ['/latest/constructor', 404],
    ['/openstack/1999-01-01/user_data', 404],
  ])
    t.is(await get(path), expected, path);

  const post = (body) => get('/openstack/latest/password', { method: 'POST', body });
  t.deepEqual([await post('x'.repeat(1021)), await post('secret'), await post('again')], [400, '', 409]);
  t.is((await host.call('GET', `/v2.1/servers/${id}/os-server-password`)).body.password, 'secret');
  const stranger = await metadataFor(t, host, { id: crypto.randomUUID(), deviceId: id });
  t.is(await stranger('/latest/user-data'), 404);
});

test('metadata: every interface gives the first address, and an IPv6 mode comes with its address', async (t) => {
  const { host, boot, nicsOf } = await startNetworkedCloud(t);
  const first = await addNetwork(host, { name: 'a' }, { cidr: '10.1.0.0/24' });
  const second = await addNetwork(host, { name: 'b' }, { cidr: '10.2.0.0/24' });
  const subnet = {
    network_id: second,
    ip_version: 6,
    cidr: 'fd00::/64',
    ipv6_address_mode: 'dhcpv6-stateful',
  };
  await neutron(host, 'POST', 'subnets', { subnet });
  const { id } = await boot({ networks: [{ uuid: first, fixed_ip: '10.1.0.9' }, { uuid: second }] });
  const get = await metadataFor(t, host, { id: (await nicsOf(id))[1], deviceId: id });
  t.is(await get('/latest/meta-data/local-ipv4'), '10.1.0.9');
  const { networks } = JSON.parse(await get('/openstack/latest/network_data.json'));
  const ipv6 = networks.find(({ type }) => type === 'ipv6_dhcpv6-stateful');
  t.like(ipv6, { link: 'link1', netmask: 'ffff:ffff:ffff:ffff::', routes: [{ network: '::' }] });
  t.regex(ipv6.ip_address, /^fd00::/);
});

test('upgrade: at format 1 a server gets the old user-mode NIC, and keeps it at format 2', async (t) => {
  const cloud = await startCloud(t);
  const formats = fixedFormats(1);
  const host = await cloud.addHost('one', { formats, hasFabric: true });
  const id = await createServer(host, cloud);
  t.like(await untilStatus(host, id, 'ACTIVE'), {
    config_drive: 'True',
    addresses: { user: [{ addr: '10.0.2.15' }] },
  });
  await t.throwsAsync(createServer(host, cloud, { networks: [{ uuid: crypto.randomUUID() }] }), {
    message: /409.*upgraded/,
  });
  Object.assign(formats, fixedFormats(2));
  await host.call('POST', `/v2.1/servers/${id}/action`, { body: { reboot: { type: 'HARD' } } });
  await untilStatus(host, id, 'ACTIVE');
  t.like((await host.hypervisor.definition(id)).nics, [{ id: 'default' }]);
  t.is((await attach(host, id, {})).status, 409);
});
