import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { startSweeper } from '../../agent/network/service/sweeper.ts';
import { fakeRuntime } from '../fake/http.ts';
import { hostId } from '../membership/fake-network.ts';
import { until } from '../until.ts';
import { brokenInvariants } from './invariants.ts';
import { startNetworkApi } from './serve.ts';

/** Project a has a port on a routed network, with a floating IP. */
const startRouted = async (t, formatLevel?) => {
  const api = await startNetworkApi(t, formatLevel);
  const { create, call } = api;
  const external = await create('network', { 'router:external': true, is_default: true }, 'admin');
  await create('subnet', { network_id: external.id, cidr: '192.0.2.0/24' }, 'admin');
  const network = await create('network', {});
  const subnet = await create('subnet', { network_id: network.id, cidr: '10.0.0.0/29' });
  const router = await create('router', { external_gateway_info: { network_id: external.id } });
  await call('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  const port = await create('port', { network_id: network.id });
  const floatingip = await create('floatingip', { floating_network_id: external.id, port_id: port.id });
  return { ...api, external, network, subnet, router, port, floatingip };
};

const outcomeOf = ({ status, body }) => `${status} ${body?.NeutronError?.type}`;

test("network API: bad input gets Neutron's error and changes nothing", async (t) => {
  const { call, service, network, subnet, router, port } = await startRouted(t);
  const network_id = network.id;
  const kinds = ['networks', 'subnets', 'ports', 'routers', 'floatingips', 'security-groups'];
  const snapshot = () => Promise.all(kinds.map((kind) => call('GET', `/${kind}`)));
  const before = await snapshot();
  const badCidrs = [
    '10.0.0.0/16',
    '10.1.0.0/33',
    '10.1.0.0',
    '169.254.169.0/24',
    '127.0.0.0/24',
    'fe80::/64',
  ];
  const newPort = (fields) => ['POST', '/ports', { port: { network_id, ...fields } }];
  const changeRouter = (fields) => ['PUT', `/routers/${router.id}`, { router: fields }];
  const cases = [
    ...badCidrs.map((cidr) => ['400 InvalidInput', 'POST', '/subnets', { subnet: { network_id, cidr } }]),
    ['409 IpAddressGenerationFailure', 'POST', '/ports', { ports: Array(5).fill({ network_id }) }],
    ['409 IpAddressAlreadyAllocated', ...newPort({ fixed_ips: port.fixed_ips })],
    ['400 InvalidIpForNetwork', ...newPort({ fixed_ips: [{ ip_address: '10.0.0.7' }] })],
    ['409 MacAddressInUse', ...newPort({ mac_address: port.mac_address.toUpperCase() })],
    ['400 InvalidInput', ...newPort({ mac_address: '01:00:5e:00:00:01' })],
    ['400 InvalidInput', ...newPort({ device_owner: 'network:router_interface', device_id: router.id })],
    ['403 PolicyNotAuthorized', ...newPort({ device_owner: 'compute:a', device_id: 'server' })],
    ['400 HTTPBadRequest', ...newPort({ extra_dhcp_opts: [{ opt_name: 'wpad', opt_value: 'a\nb' }] })],
    ['400 HTTPBadRequest', ...newPort({ qos_policy_id: 'fast' })],
    ['400 InvalidInput', 'POST', '/security-groups', { security_group: { stateful: false } }],
    ['409 NetworkInUse', 'DELETE', `/networks/${network_id}`],
    ['409 SubnetInUse', 'DELETE', `/subnets/${subnet.id}`],
    ['409 RouterInUse', 'DELETE', `/routers/${router.id}`],
    ['409 SecurityGroupInUse', 'DELETE', `/security-groups/${port.security_groups[0]}`],
    ['409 RouterExternalGatewayInUseByFloatingIp', ...changeRouter({ external_gateway_info: null })],
    ['400 InvalidRoutes', ...changeRouter({ routes: [{ destination: '10.5.0.0/16', nexthop: '10.9.0.1' }] })],
    [
      '409 RouterInterfaceInUseByFloatingIP',
      'PUT',
      `/routers/${router.id}/remove_router_interface`,
      { subnet_id: subnet.id },
    ],
  ];
  for (const [expected, ...request] of cases)
    t.is(outcomeOf(await call(...request)), expected, JSON.stringify(request));
  t.deepEqual(await snapshot(), before);
  t.deepEqual(await brokenInvariants(service.store.reader()), []);
});

test("network API: a project cannot see or change another project's resources", async (t) => {
  const world = await startRouted(t);
  const statusAs = async (token, method, path, body?) => (await world.call(method, path, body, token)).status;
  for (const kind of ['network', 'subnet', 'router', 'port', 'floatingip']) {
    const path = `/${kind}s/${world[kind].id}`;
    t.is(await statusAs('member:b', 'GET', path), 404);
    t.is(await statusAs('member:b', 'PUT', path, { [kind]: { description: 'x' } }), 404);
    t.is(await statusAs('member:b', 'PUT', `${path}/tags/x`), 404);
    t.is(await statusAs('member:b', 'DELETE', path), 404);
    t.is(await statusAs('reader:a', 'DELETE', path), 403);
    t.deepEqual(
      (await world.call('GET', `/${kind}s?project_id=a`, undefined, 'member:b')).body[`${kind}s`],
      [],
    );
  }
  t.deepEqual(
    (await world.call('GET', `/ports?network_id=${world.network.id}`, undefined, 'member:b')).body.ports,
    [],
  );
  t.is(await statusAs('member:b', 'DELETE', `/networks/${world.external.id}`), 403);
  t.is(await statusAs('member:b', 'GET', '/quotas/a'), 403);
  t.is(await statusAs('member:b', 'GET', '/auto-allocated-topology/a'), 403);
  t.is(await statusAs('member:b', 'POST', '/networks', { network: { project_id: 'a' } }), 400);
});

test('network API: on a shared network only the owner chooses addresses or lifts port security', async (t) => {
  const { create, call } = await startNetworkApi(t);
  const { id: network_id } = await create('network', { shared: true }, 'admin');
  await create('subnet', { network_id, cidr: '10.0.0.0/24' }, 'admin');
  const refused = [
    { port_security_enabled: false },
    { mac_address: '02:00:00:00:00:01' },
    { fixed_ips: [{ ip_address: '10.0.0.1' }] },
    { allowed_address_pairs: [{ ip_address: '10.0.0.1' }] },
  ];
  for (const fields of refused)
    t.is((await call('POST', '/ports', { port: { network_id, ...fields } })).status, 403);
  t.is((await create('port', { network_id })).fixed_ips[0].ip_address, '10.0.0.2');
});

test('network API: listings filter, sort, page and select fields', async (t) => {
  const { call } = await startNetworkApi(t);
  const networks = [
    { name: 'b', tags: ['x'] },
    { name: 'c', tags: ['x', 'y'] },
    { name: 'a', admin_state_up: 'False' },
  ];
  const [b] = (await call('POST', '/networks', { networks })).body.networks;
  const list = async (query) => (await call('GET', `/networks?sort_key=name&sort_dir=desc&${query}`)).body;
  const expected = {
    'name=a&name=b': 'ba',
    'admin_state_up=False': 'a',
    'tags=x,y': 'c',
    'tags-any=x,y': 'cb',
    'not-tags=x,y': 'ba',
    'not-tags-any=x,y': 'a',
    'limit=2': 'cb',
    [`limit=2&marker=${b.id}`]: 'a',
    [`limit=2&marker=${b.id}&page_reverse=True`]: 'c',
  };
  for (const [query, names] of Object.entries(expected))
    t.is((await list(query)).networks.map(({ name }) => name).join(''), names, query);
  const page = await list('limit=2&fields=name');
  t.deepEqual(page.networks, [{ name: 'c' }, { name: 'b' }]);
  t.true(page.networks_links.find(({ rel }) => rel === 'next').href.includes(`marker=${b.id}`));
  for (const query of ['limit=-1', 'sort_key=colour&sort_dir=asc', 'colour=red'])
    t.is((await call('GET', `/networks?${query}`)).status, 400, query);
});

test('network API: a subnet pool hands out each prefix once', async (t) => {
  const { create, call } = await startNetworkApi(t);
  const pool = await create('subnetpool', {
    prefixes: ['10.0.1.0/24', '10.0.0.0/24'],
    default_prefixlen: '24',
  });
  t.deepEqual(pool.prefixes, ['10.0.0.0/23']);
  const subnet = { network_id: (await create('network', {})).id, subnetpool_id: pool.id };
  t.is((await create('subnet', { ...subnet, prefixlen: 26 })).cidr, '10.0.0.0/26');
  t.is((await create('subnet', subnet)).cidr, '10.0.1.0/24');
  t.is(outcomeOf(await call('POST', '/subnets', { subnet })), '409 SubnetAllocationError');
});

test('network API: the auto-allocated topology is made once and deleted whole', async (t) => {
  const { call, external } = await startRouted(t);
  const ask = async (method, path) => (await call(method, path, undefined, 'member:b')).body;
  const path = '/auto-allocated-topology/b';
  await ask('GET', `${path}?fields=dry-run`);
  t.deepEqual((await ask('GET', '/routers')).routers, []);
  t.deepEqual(await ask('GET', path), await ask('GET', path));
  t.deepEqual(
    (await ask('GET', '/routers')).routers.map((router) => router.external_gateway_info.network_id),
    [external.id],
  );
  await ask('DELETE', path);
  const { quota } = await ask('GET', '/quotas/b/details');
  for (const kind of ['network', 'subnet', 'router', 'port']) t.is(quota[kind].used, 0);
});

test("network API: a host's SNAT port follows the subnets and blocks no deletion", async (t) => {
  const { create, call, service } = await startNetworkApi(t);
  const { id } = await create('network', { 'router:external': true }, 'admin');
  const first = await create('subnet', { network_id: id, cidr: '192.0.2.0/24' }, 'admin');
  const port = await service.topology.ensureSnatPort(id, 'host');
  await create('subnet', { network_id: id, cidr: '2001:db8::/64' }, 'admin');
  t.is((await call('DELETE', `/subnets/${first.id}`, undefined, 'admin')).status, 204);
  t.deepEqual(
    (await service.ports.get(port.id)).fixedIps.map(({ address }) => address),
    ['2001:db8::2'],
  );
  t.is((await call('DELETE', `/networks/${id}`, undefined, 'admin')).status, 204);
  t.deepEqual(await brokenInvariants(service.store.reader()), []);
});

test("network API: the owner of an external network cannot delete another project's floating IPs with it", async (t) => {
  const { create, call } = await startNetworkApi(t);
  const { id } = await create('network', { 'router:external': true, project_id: 'b' }, 'admin');
  await create('subnet', { network_id: id, cidr: '192.0.2.0/24' }, 'member:b');
  const floatingip = await create('floatingip', { floating_network_id: id });
  t.is(outcomeOf(await call('DELETE', `/networks/${id}`, undefined, 'member:b')), '409 NetworkInUse');
  t.is((await call('GET', `/floatingips/${floatingip.id}`)).status, 200);
  t.is((await call('DELETE', `/networks/${id}`, undefined, 'admin')).status, 204);
});

test('network API: changes of rules, members and floating IPs are announced', async (t) => {
  const { create, call, service, port, router } = await startRouted(t);
  const [groupId] = port.security_groups;
  const announced = [];
  service.topology.onChange((ids) => announced.push(ids.toSorted()));
  await create('security_group_rule', { security_group_id: groupId, direction: 'ingress', protocol: 'icmp' });
  await call('DELETE', `/ports/${port.id}`);
  t.deepEqual(announced, [[groupId], [groupId, router.id].sort()]);
});

test('network API: a bound port is announced apart from its network, once every host understands that', async (t) => {
  for (const [level, prefix] of [
    [10, ''],
    [11, 'ports/'],
  ]) {
    const { service, external, gossiped } = await startRouted(t, level);
    gossiped.length = 0;
    await service.topology.ensureSnatPort(external.id, hostId(0));
    t.deepEqual(gossiped, [prefix + external.id]);
  }
});

test('network API: before all hosts are upgraded it lists but refuses changes', async (t) => {
  const { call } = await startNetworkApi(t, 1);
  t.deepEqual((await call('GET', '/security-groups')).body.security_groups, []);
  t.is((await call('POST', '/networks', { network: {} })).status, 409);
});

test('network sweep: a host that left the roster loses its SNAT port, and a dead one keeps it', async (t) => {
  const { service, external } = await startRouted(t);
  const [self, dead, removed] = [0, 1, 2].map((index) => hostId(index));
  for (const id of [dead, removed]) {
    await service.topology.publishHost({
      hostId: id,
      tunnel: null,
      physicalNetworks: [],
      supportsVlan: false,
    });
    await service.topology.ensureSnatPort(external.id, id);
  }
  const roster = [{ hostId: self }, { hostId: dead }];
  const members = {
    self,
    list: () => roster,
    get: (id) => roster.find((each) => each.hostId === id),
    isReachable: (id) => id === self,
  };
  const sweeper = startSweeper(fakeRuntime(), members, service.store, fixedFormats());
  t.teardown(sweeper.stop);
  sweeper.poke();
  await until('the host is forgotten', async () => (await service.topology.hosts()).length === 1);
  const [{ ports }] = (await service.topology.read(external.id, self)).networks;
  t.deepEqual(
    ports.map((port) => port.hostId),
    [dead],
  );
  t.deepEqual(await brokenInvariants(service.store.reader()), []);
});

test('server ports: a move gives the target host the port, and ends with a rebind or an abort', async (t) => {
  const { service, create } = await startNetworkApi(t);
  const network = await create('network', {});
  await create('subnet', { network_id: network.id, ip_version: 4, cidr: '10.0.0.0/24' });
  const caller = { projectId: 'a', isAdmin: false };
  const binding = { deviceId: 'server', zone: 'z', hostId: 'source', dnsName: 'web' };
  const [nic] = await service.ports.plan(caller, [{ networkId: network.id }], []);
  const { id } = await service.ports.attach(caller, nic, binding);
  const targetHasRules = async () =>
    Object.keys((await service.topology.read(network.id, 'target')).rules).length > 0;

  await service.ports.prepareMove('server', 'target');
  await service.ports.rebind(binding);
  t.true(await targetHasRules());
  await service.ports.prepareMove('server', null);
  t.false(await targetHasRules());
  await service.ports.prepareMove('server', 'target');
  await service.ports.rebind({ ...binding, hostId: 'target' });
  t.like(await service.ports.get(id), { hostId: 'target', targetHostId: null, status: 'ACTIVE' });
});

test("server ports: a routed network fits only the hosts that have its router's external network", async (t) => {
  const { service, call, create } = await startNetworkApi(t);
  const publish = (hostId, physicalNetworks) =>
    service.topology.publishHost({
      hostId,
      tunnel: { address: '192.0.2.1', port: 4789 },
      physicalNetworks,
      supportsVlan: false,
    });
  await publish('wired', ['outside']);
  await publish('bare', []);
  const segment = { 'provider:network_type': 'flat', 'provider:physical_network': 'outside' };
  const external = await create('network', { 'router:external': true, ...segment }, 'admin:a');
  const network = await create('network', {});
  const subnet = await create('subnet', { network_id: network.id, ip_version: 4, cidr: '10.0.0.0/24' });
  const fitting = async ({ id }) => ['wired', 'bare'].filter(await service.ports.hostFilter([id]));
  t.deepEqual(await fitting(network), ['wired', 'bare']);

  const router = await create('router', { external_gateway_info: { network_id: external.id } });
  await call('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  t.deepEqual(await fitting(network), ['wired']);
  await publish('wired', []);
  t.deepEqual(await fitting(network), ['wired', 'bare']);
  t.deepEqual(await fitting(external), []);
});

test("networks: the MTU follows the smallest of the hosts' settings, and an existing network keeps its own", async (t) => {
  const { service, call, create } = await startNetworkApi(t);
  const publish = (hostId, mtu, address = '192.0.2.1') =>
    service.topology.publishHost({
      hostId,
      tunnel: address ? { address, port: 4789 } : null,
      physicalNetworks: ['lan'],
      mtu,
    });
  const status = async (network) => (await call('POST', '/networks', { network }, 'admin:a')).status;
  await publish('new', 9000);
  await publish('user-mode', 1500, '');
  await publish('old', undefined);
  t.is(await status({ mtu: 1451 }), 400);
  await publish('old', 9000);
  const { id, mtu } = await create('network', {});
  const flat = { 'provider:network_type': 'flat', 'provider:physical_network': 'lan' };
  t.is(mtu, 8950);
  t.deepEqual(
    [await status({ mtu: 8951 }), await status({ mtu: 1500 }), await status({ ...flat, mtu: 9001 })],
    [400, 201, 400],
  );
  const provider = await create('network', flat, 'admin:a');
  t.is(provider.mtu, 1500);
  t.is((await call('PUT', `/networks/${provider.id}`, { network: { mtu: 9000 } }, 'admin:a')).status, 200);

  await publish('old', 1570, '2001:db8::1');
  const update = async (network) => (await call('PUT', `/networks/${id}`, { network })).body.network?.mtu;
  t.deepEqual(
    [
      await update({ name: 'kept' }),
      await update({ mtu: 8950 }),
      await update({ mtu: 1501 }),
      await update({ mtu: 0 }),
    ],
    [8950, 8950, undefined, 1500],
  );
});
