/** The rules of networks, subnets and subnet pools. */
import test from 'ava';
import { brokenInvariants } from './invariants.ts';
import { absent, idsOf, ipsOf, ok, provider, slaac, startRequests } from './requests.ts';

const pools = (...ranges) => ({
  allocation_pools: ranges.map(([start, end]) => ({ start: `10.1.0.${start}`, end: `10.1.0.${end}` })),
});

test('a segment must be valid, carried by a host and free', async (t) => {
  const { is, post, get, publish, create, remove } = await startRequests(t);
  await publish('h1', { supportsVlan: true, outsideNetworks: ['remote'] });
  await publish('h2', { physicalNetworks: ['plain'] });
  await is(post('network', { name: 'x', ...provider('vxlan') }), /^403 .*administrator may set provider/);
  await is(remove(await create('network', provider('flat', 'wire'), 'admin'), 'admin'));
  const valid = [
    ['vxlan', null, 1],
    ['vxlan', null, 16_777_215],
    ['vlan', 'wire', 4094],
    ['flat', 'wire', null],
    ['flat', 'remote', null],
  ];
  for (const segment of valid) await create('network', provider(...segment), 'admin');
  t.like(
    await get('/networks', 'admin'),
    valid.map((segment) => provider(...segment)),
  );
  for (const [expected, ...segment] of [
    [/^409 TunnelIdInUse .* vxlan\/1 is in use/, 'vxlan', null, 1],
    [/^409 VlanIdInUse .* vlan\/4094\/wire is/, 'vlan', 'wire', 4094],
    [/^409 FlatNetworkInUse .* flat\/wire is/, 'flat', 'wire'],
    [/^400 .*got 0/, 'vxlan', null, 0],
    [/^400 .*1 to 16777215/, 'vxlan', null, 16_777_216],
    [/^400 .*1 to 4094/, 'vlan', 'wire', 4095],
    [/^400 .*got null/, 'vlan', 'wire'],
    [/^400 .*takes no provider:physical/, 'vxlan', 'wire'],
    [/^400 .*'gre' is not one of/, 'gre', 'wire'],
    [/^400 .*needs a provider:physical/, 'flat'],
    [/^400 .*takes no provider:segmentation/, 'flat', 'wire', 5],
    [/^400 .*no host can carry/, 'flat', 'none'],
    [/^400 .*no host can carry/, 'vlan', 'remote', 5],
    [/^400 .*no host can carry/, 'vlan', 'plain', 5],
  ])
    await is(post('network', provider(...segment), 'admin'), expected);
});

test("a network's flags are an admin's, and its MTU must fit its subnets", async (t) => {
  const { lan, puts, outside, change, route, is, remove, posts } = await startRequests(t);
  const [network, first] = [await lan('fd00::/64'), await outside(undefined, { is_default: true })];
  await puts(network, [
    [{ shared: true }, /^403 .*set shared/],
    [{ 'router:external': true }, /^403 .*set router:external/],
    [{ is_default: true }, /^403 .*set is_default/],
    [{ shared: false, 'router:external': false, is_default: false, mtu: 1280 }, ok],
    [{ mtu: 1279 }, /^409 NetworkMTUSubnetConflict .*1280, got 1279/],
    [{ mtu: 67 }, /^400 .*68 to 1450, got 67\.$/],
    [{ mtu: 1451 }, /^400 .*network.mtu must be raised/],
    [{ is_default: true }, /^400 .*only an external/, 'admin'],
    [{ is_default: true, 'router:external': true }, /^409 DefaultExternalNetworkExists .*already/, 'admin'],
  ]);
  t.true((await change(first, { mtu: 576, shared: true }, 'admin')).is_default);
  await posts('subnet', { network_id: first.id }, [[{ cidr: 'fd00::/64' }, /^409 NetworkMTU/, 'admin']]);
  const [router] = [await route(first, []), await first.addPort({}, 'member:a')];
  await puts(first, [
    [{ shared: false }, /^409 InvalidSharedSetting .*other projects/, 'admin'],
    [{ 'router:external': false }, /^409 ExternalNetworkInUse .*gateways/, 'admin'],
    [{ name: 'x' }, /^403 .*Only its owner may change network ID/],
  ]);
  await is(remove(first, 'admin'), /^409 NetworkInUse .*one or more ports still in use/);
  await is(remove(router));
  t.like(await change(first, { 'router:external': false }, 'admin'), { is_default: false, shared: true });
});

test('a subnet is refused with the reason', async (t) => {
  const { lan, posts } = await startRequests(t);
  const v6 = { cidr: 'fd00::/64' };
  await posts('subnet', { network_id: (await lan()).id, cidr: '10.1.0.0/24' }, [
    [{ cidr: null }, /^400 .*needs a cidr or a subnet pool/],
    [{ cidr: 'x/8' }, /^400 .*not a valid CIDR/],
    [{ prefixlen: 24 }, /^400 .*cidr or prefixlen/],
    [{ ip_version: '6' }, /^400 .*does not match ip_version 6/],
    [{ cidr: '10.0.0.128/25' }, /^400 .*overlaps with another subnet/],
    [{ cidr: '224.1.0.0/24' }, /^400 .*overlaps the reserved range 224.0.0.0\/4/],
    [{ cidr: '64.0.0.0/3' }, /^400 .*too large/],
    [{ cidr: '10.1.0.0/31' }, /^400 .*too small for DHCP.*\/30/],
    [{ use_default_subnetpool: true }, /^400 .*no default subnet pool for IPv4/],
    [{ use_default_subnetpool: true, subnetpool_id: absent }, /^400 .*not both/],
    [{ subnetpool_id: absent }, /^404 SubnetPoolNotFound SubnetPool ID could not/],
    [pools([0, 9]), /^400 OutOfBoundsAllocationPool .*10.1.0.0-10.1.0.9/],
    [pools([9, 255]), /^400 OutOfBoundsAllocationPool/],
    [pools([9, 8]), /^400 InvalidAllocationPool .*ends before/],
    [pools([1, 9]), /^409 GatewayConflictWithAllocationPools .*gateway 10.1.0.1/],
    [pools([2, 9], [9, 12]), /^409 OverlappingAllocationPools .*0.9 and 10.1.0.9/],
    [pools([9, 12], [2, 9]), /^409 OverlappingAllocationPools/],
    [{ gateway_ip: '10.1.0.255' }, /^400 .*not a host address/],
    [{ gateway_ip: '224.0.0.1' }, /^400 .*in the reserved range/],
    [{ gateway_ip: 'fd00::1' }, /^400 .*not an IPv4 address/],
    [{ gateway_ip: 'x' }, /^400 .*not a valid IP address/],
    [{ dns_nameservers: ['10.0.0.9', '10.0.0.9'] }, /^400 .*duplicate name server "10.0.0.9"/],
    [{ host_routes: [{ destination: '::/0', nexthop: '10.1.0.9' }] }, /^400 .*mixes IP versions/],
    [{ host_routes: [{ destination: '::/0', nexthop: 'fd00::1' }] }, /^400 .*not an IPv4/],
    [{ host_routes: [{ destination: '10.9.0.1/16', nexthop: '10.1.0.9' }] }, /^400 .*use 10.9.0.0\/16/],
    [{ host_routes: Array(2).fill({ destination: '0.0.0.0/0', nexthop: '10.1.0.9' }) }, /duplicate route/],
    [{ ipv6_ra_mode: 'slaac' }, /^400 .*need an IPv6 subnet/],
    [{ ...v6, ipv6_address_mode: 'slaac', enable_dhcp: false }, /^400 .*with enable_dhcp/],
    [{ ...v6, ...slaac, ipv6_ra_mode: 'dhcpv6-stateful' }, /^400 .*must be the same/],
    [{ cidr: 'fd00::/80', ipv6_ra_mode: 'dhcpv6-stateless' }, /^400 .*SLAAC needs a \/64/],
    [{ cidr: 'fd00::/80', ipv6_ra_mode: 'dhcpv6-stateful' }, ok],
    [{ cidr: '16.0.0.0/4', dns_nameservers: null, host_routes: null }, ok],
    [{ cidr: '2000::/3' }, ok],
  ]);
});

test('the default pools surround the gateway, which stays while a router has it', async (t) => {
  const { lan, route, puts } = await startRequests(t);
  const network = await lan();
  const subnet = await network.addSubnet('10.1.0.0/24', { gateway_ip: '10.1.0.2' });
  t.like(subnet, pools([1, 1], [3, 254]));
  await route(null, [subnet]);
  await puts(subnet, [
    [{ gateway_ip: null }, /^409 GatewayIpInUse .*router ID has it/],
    [{ name: 'x' }, ok],
  ]);
  await puts(network.subnet, [[{ gateway_ip: null }, ok]]);
});

test('ports follow a SLAAC subnet as it comes and goes, and gateways follow any', async (t) => {
  const { outside, route, create, show, get, is, remove, store } = await startRequests(t);
  const network = await outside();
  await network.addPort();
  const router = await route(network, []);
  await create('floatingip', { floating_network_id: network.id });
  const inner = await route(null, [network.subnet], 'admin');
  /** Of the plain port, the gateway, the floating IP and the interface. */
  const counts = async () => (await get('/ports', 'admin')).map((port) => ipsOf(port).length);
  const derived = await network.addSubnet('fd00::/64', slaac);
  t.deepEqual(await counts(), [2, 2, 1, 1]);
  await is(remove(derived, 'admin'));
  t.deepEqual(await counts(), [1, 1, 1, 1]);
  t.like([await show(router), await show(inner, 'admin')], [{ revision_number: 2 }, { revision_number: 2 }]);
  t.deepEqual((await show(network)).subnets, [network.subnet.id]);
  await network.addSubnet('fd01::/64');
  t.deepEqual(await counts(), [1, 2, 1, 1]);
  const routed = await network.addSubnet('fd02::/64', slaac);
  await route(null, [routed], 'admin');
  await is(remove(routed, 'admin'), /^409 SubnetInUse .*port ID has an address/);
  await create('floatingip', { floating_network_id: network.id });
  t.deepEqual(await counts(), [2, 3, 1, 1, 1, 1]);
  t.deepEqual(await brokenInvariants(store.reader()), []);
});

test('a subnet pool has ordered bounds, only grows, and is the only default of its version', async (t) => {
  const { create, posts, puts, get, is, call } = await startRequests(t);
  const [v4, v6] = [{ prefixes: ['10.0.0.0/16'] }, { prefixes: ['fd00::/48'] }];
  const lengths = (min_prefixlen, default_prefixlen, max_prefixlen) => ({
    min_prefixlen,
    default_prefixlen,
    max_prefixlen,
  });
  const pool = await create('subnetpool', v4);
  t.like(pool, { ...lengths('8', '8', '32'), name: '', shared: false, is_default: false, ip_version: 4 });
  t.like(await create('subnetpool', v6), lengths('64', '64', '128'));
  t.like(await create('subnetpool', { ...v4, min_prefixlen: 32 }), lengths('32', '32', '32'));
  const shared = await create('subnetpool', { ...v4, shared: true, is_default: true }, 'admin');
  await posts('subnetpool', {}, [
    [{}, /^400 EmptySubnetPoolPrefixList .*needs a prefix/],
    [{ ...v4, shared: true }, /^403/],
    [{ ...v4, is_default: true }, /^403/],
    [{ ...v4, is_default: true }, /^400 .*already a default/, 'admin'],
    [{ ...v6, is_default: true }, ok, 'admin'],
  ]);
  await puts(shared, [
    [{ name: 'x' }, ok, 'admin'],
    [{ name: 'y' }, /^403/],
  ]);
  await puts(pool, [
    [{ prefixes: ['10.0.0.0/16', 'fd00::/48'] }, /^400 PrefixVersionMismatch .*cannot mix/],
    [{ prefixes: ['10.0.0.0/17'] }, /^400 IllegalSubnetPoolPrefixUpdate .*cover 10.0.0.0\/16/],
    [lengths(9, 8, 32), /^400 IllegalSubnetPoolPrefixBounds .*9, 8 and 32/],
    [lengths(8, 25, 24), /^400 IllegalSubnetPoolPrefixBounds/],
    [lengths(8, 8, 33), /^400 IllegalSubnetPoolPrefixBounds/],
    [{ name: 'x' }, ok],
  ]);
  t.deepEqual(idsOf(await get('/subnetpools', 'member:b')), [shared.id]);
  t.is((await get('/subnetpools')).length, 4);
  await is(call('GET', `/subnetpools/${pool.id}`, undefined, 'member:b'), /^404/);
});

test('a subnet pool gives each project free prefixes up to its quota', async (t) => {
  const { create, posts, is, remove, get } = await startRequests(t);
  const limits = { min_prefixlen: 24, max_prefixlen: 26, default_quota: 320, shared: true };
  const pool = await create('subnetpool', { prefixes: ['10.0.0.0/23', '10.5.0.0/26'], ...limits }, 'admin');
  const [own, other] = [await create('network'), await create('network', {}, 'member:b')];
  await posts('subnet', { network_id: own.id, subnetpool_id: pool.id }, [
    [{ prefixlen: 23 }, /^400 MinPrefixSubnetAllocationError .*24 to 26, got 23/],
    [{ cidr: '10.0.0.0/27' }, /^400 MaxPrefixSubnetAllocationError/],
    [{ cidr: '10.9.0.0/24' }, /^409 SubnetAllocationError .*not a free part/],
    [{ cidr: '10.0.1.0/24' }, ok],
    [{ cidr: '10.0.1.0/26' }, /^409 SubnetAllocationError/],
    [{ prefixlen: 25 }, /^409 SubnetPoolQuotaExceeded .*quota of 320/],
    [{ prefixlen: 26 }, ok],
    [{ network_id: other.id }, /^409 .*no free \/24/, 'member:b'],
    [{ network_id: other.id, prefixlen: 25 }, ok, 'member:b'],
    [{ subnetpool_id: null, cidr: '10.9.0.0/24' }, /^400 NetworkSubnetPoolAffinityError All IPv4/],
    [{ subnetpool_id: null, cidr: 'fd00::/64' }, ok],
  ]);
  const given = await get(`/subnets?subnetpool_id=${pool.id}`, 'admin');
  t.is(given.map(({ cidr }) => cidr).join(), '10.0.1.0/24,10.0.0.0/26,10.0.0.128/25');
  await is(remove(pool, 'admin'), /^400 SubnetPoolDeleteError .*still has subnets/);
  for (const each of [own, other, pool]) await is(remove(each, 'admin'));
});

for (const [default_prefixlen, mode] of [
  [64, 'slaac'],
  [80, 'dhcpv6-stateful'],
])
  test(`an automatic network uses the default pools, with ${mode} for a /${default_prefixlen}`, async (t) => {
    const { create, get } = await startRequests(t);
    await create('subnetpool', { prefixes: ['10.7.0.0/16'], min_prefixlen: 24, is_default: true }, 'admin');
    await create('subnetpool', { prefixes: ['fd00::/48'], default_prefixlen, is_default: true }, 'admin');
    await get('/auto-allocated-topology/a');
    t.like(await get('/subnets?sort_key=name&sort_dir=asc'), [
      { name: 'auto_allocated_subnet_v4', cidr: '10.7.0.0/24' },
      { name: 'auto_allocated_subnet_v6', ipv6_address_mode: mode, ipv6_ra_mode: mode },
    ]);
  });

test('an automatic network avoids the external range, and is completed after its parts were deleted', async (t) => {
  const { outside, get, is, call, known, unlink, remove } = await startRequests(t);
  await outside('10.0.0.0/8', { is_default: true });
  const [path, owner] = ['/auto-allocated-topology/a', { project_id: 'a', tenant_id: 'a' }];
  await is(call('DELETE', path));
  t.deepEqual(await get(`${path}?fields=dry-run`), { id: 'dry-run=pass', 'dry-run': 'pass', ...owner });
  const { id } = await get(path);
  const [router] = await get('/routers?name=auto_allocated_router');
  const strip = async () => {
    const [subnet] = await get('/subnets?cidr=172.30.0.0/22');
    await is(unlink(known('router', router.id), { subnet_id: subnet.id }));
    await is(remove(known('subnet', subnet.id)));
  };
  await strip();
  t.deepEqual(await get(path), { id, ...owner });
  await strip();
  for (const each of [router, known('network', id)]) await is(remove(each));
  await is(call('DELETE', path));
});
