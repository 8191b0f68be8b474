/** What a load balancer and its parts accept, and why they refuse the rest. */
import test from 'ava';
import { checkPair } from '../../agent/balancer/resources/pools.ts';
import { absent, at, ok } from '../network/requests.ts';
import { check, memberAt, poolOf, startBalancers } from './requests.ts';

const times = (length, make) => Array.from({ length }, (_, index) => make(index + 1));

test('a VIP is an address of the given port, or of the first subnet with room, IPv4 first', async (t) => {
  const { lan, network: other, create, posts, get, puts } = await startBalancers(t);
  const { id: vip_network_id, subnet, addSubnet, addPort } = await lan('fd00::/64');
  const [small] = [await addSubnet('10.1.0.0/30'), await addSubnet('10.2.0.0/24')];
  const portAt = async (...addresses) => ({
    vip_port_id: (await addPort({ ...at(...addresses), admin_state_up: false })).id,
  });
  for (const [fields, address, isOwn] of [
    [{}, '10.1.0.2', true],
    [{}, '10.2.0.2', true],
    [{ vip_address: 'FD00::09' }, 'fd00::9', true],
    [{ ...(await portAt('10.2.0.5', 'fd00::5', 'fd00::6')), vip_subnet_id: subnet.id }, 'fd00::5'],
    [{ ...(await portAt('10.2.0.7', '10.2.0.8')), vip_address: '10.2.0.8' }, '10.2.0.8'],
  ]) {
    const { id, vip_address, vip_port_id } = await create('loadbalancer', { vip_network_id, ...fields });
    t.is(vip_address, address);
    const name = isOwn ? `octavia-lb-${id}` : '';
    t.like(await get(`/ports/${vip_port_id}`), { name, device_owner: 'Octavia', status: 'ACTIVE' });
  }
  const twin = await portAt('10.2.0.20', '10.2.0.21');
  await posts('loadbalancer', {}, [
    [{}, /^400 .*must contain one of/],
    [{ vip_port_id: absent }, /^400 Port ID not found/],
    [{ vip_subnet_id: absent }, /^400 Subnet ID not found/],
    [{ vip_network_id: absent }, /^400 Network ID not found/],
    [{ vip_network_id: (await create('network')).id }, /^400 .*has no subnet\.$/],
    [{ vip_network_id, vip_address: '10.9.0.1' }, /^400 .*no subnet for 10.9.0.1/],
    [{ vip_network_id, vip_subnet_id: other.subnet.id }, /^400 .*Subnet ID is not on network/],
    [{ vip_network_id, vip_subnet_id: small.id }, /^409 No more IP/],
    [{ vip_port_id: (await other.addPort({ device_id: 'box' })).id }, /^400 .*used by device box/],
    [twin, /^400 .*several addresses/],
    [twin, /^400 .*another project/, 'admin'],
    [{ ...twin, vip_network_id: other.id }, /^400 .*Port ID is not on network/],
    [{ ...twin, vip_address: '10.2.0.22' }, /^400 .*no address that fits/],
    [{ ...twin, vip_address: '10.2.0.21', project_id: 'a' }, ok, 'admin'],
  ]);
  await puts({ id: twin.vip_port_id }, [
    [{ security_groups: [(await create('security_group')).id] }, /^400 .*load balancer ID takes no/],
    [{ device_owner: 'x' }, /^409 ServicePortInUse .*belongs to load balancer/],
    [{ mac_address: '02:00:00:00:00:01' }, /^409/, 'admin'],
    [{ allowed_address_pairs: [{ ip_address: '10.2.0.99' }] }, /^409/],
  ]);
});

test('a tree names its pools, and one with any part needs a cascade', async (t) => {
  const { posts, puts, network, balancer, is, remove, call } = await startBalancers(t);
  const to = (default_pool?) => ({ listeners: [{ protocol: 'TCP', protocol_port: 1, default_pool }] });
  const pools = [poolOf('TCP', { name: 'x' })];
  await posts('loadbalancer', { vip_subnet_id: network.subnet.id }, [
    [{ flavor_id: 'x' }, /^400 .*no load balancer flavors/],
    [{ availability_zone: 'x' }, /^400 .*serves all zones/],
    [to(poolOf('TCP')), /^400 .*must be named/],
    [{ pools, ...to(pools[0]) }, /^400 .*must be unique/],
    [to({ name: 'y' }), /^400 .*'y' was referenced/],
    [to({ name: 'y', protocol: 'TCP' }), /^400 .*'y' needs a protocol/],
    [{ pools: [{ lb_algorithm: 'SOURCE_IP' }] }, /^400 .*'' needs a protocol/],
  ]);
  const made = await balancer({ pools, ...to({ name: 'x' }) });
  t.like(made.pools, [{ id: made.listeners[0].default_pool_id, healthmonitor: null }]);
  await puts(made, [
    [{ vip_qos_policy_id: 'x' }, /^501 .*vip_qos_policy_id/],
    [{}, /^403/, 'member:b'],
  ]);
  for (const parts of [{ pools }, to()]) await is(remove(await balancer(parts)), /^400 .*with children/);
  await is(call('DELETE', `/lbaas/loadbalancers/${made.id}?cascade=maybe`), /^400 maybe .* cascade/);
});

test("a listener takes the pools of Octavia's table, and cookies only where it reads HTTP", (t) => {
  const all = ['HTTP', 'HTTPS', 'PROXY', 'PROXYV2', 'TCP', 'UDP'];
  const taken = {
    HTTP: 'HTTP PROXY PROXYV2',
    HTTPS: 'HTTPS PROXY PROXYV2 TCP',
    TCP: 'HTTP HTTPS PROXY PROXYV2 TCP',
    UDP: 'UDP',
  };
  const pair = (outer, protocol, type) => () =>
    checkPair({ protocol: outer }, { protocol, persistence: { type } });
  for (const [outer, pools] of Object.entries(taken))
    for (const inner of all)
      if (pools.split(' ').includes(inner)) t.notThrows(pair(outer, inner, 'SOURCE_IP'));
      else t.throws(pair(outer, inner, 'SOURCE_IP'), { message: /pool protocol .* is invalid/ });
  t.notThrows(pair('HTTP', 'PROXY', 'APP_COOKIE'));
  t.notThrows(pair('TCP', 'HTTP', 'APP_COOKIE'));
});

test('listeners and pools are refused with the reason', async (t) => {
  const { posts, puts, balancer, create } = await startBalancers(t);
  const own = { loadbalancer_id: (await balancer()).id };
  const { id: listener_id } = await create('listener', { ...own, protocol: 'TCP', protocol_port: 1 });
  const header = (value, name = 'X-Forwarded-Proto') => ({ insert_headers: { [name]: value } });
  await posts('listener', { ...own, protocol: 'HTTP', protocol_port: 2 }, [
    [{ protocol_port: 1 }, /^409 .*protocol TCP and protocol_port 1/],
    ...['SCTP', 'PROMETHEUS'].map((protocol) => [{ protocol }, /^501 .*listeners of protocol/]),
    [{ default_pool: poolOf('HTTP'), default_pool_id: absent }, /^400 .*not both/],
    [{ default_pool_id: absent }, /^404 Pool ID not found/],
    [{ ...header('true'), protocol: 'TCP' }, /^400 insert-headers .* a TCP protocol/],
    [header('true', 'X-Other'), /^400 X-Other .* insert_headers/],
    ...['untrue', 'truer'].map((value) => [header(value), /^400 .*"true" or "false"/]),
    [{ allowed_cidrs: ['::/0'] }, /^400 .*another IP version/],
    [{ client_authentication: 'NONE', tls_ciphers: '', default_pool_id: '', protocol: 'UDP' }, ok],
    [{ protocol: 'UDP' }, /^409/],
    [header('TRUE'), ok],
  ]);
  const sticky = (type, more?) => ({ session_persistence: { type, ...more } });
  const masked = (persistence_granularity) => poolOf('UDP', sticky('SOURCE_IP', { persistence_granularity }));
  await puts(await create('pool', poolOf('PROXY', { listener_id })), [
    [sticky('HTTP_COOKIE'), /^501 .*cookie persistence behind a TCP/],
  ]);
  await posts('pool', poolOf('HTTP', own), [
    [{ loadbalancer_id: null }, /^400 .*at least one of/],
    [{ listener_id }, /^409 .*already has a default pool/],
    [{ listener_id: absent }, /^404 Listener ID/],
    [{ listener_id, loadbalancer_id: (await balancer()).id }, /^400 .*not on load balancer/],
    [poolOf('SCTP'), /^501 .*pools of protocol SCTP/],
    [poolOf('UDP', { lb_algorithm: 'LEAST_CONNECTIONS' }), /^501 .*in a UDP pool/],
    [poolOf('UDP', sticky('HTTP_COOKIE')), /^400 .*not supported for UDP/],
    [poolOf('HTTPS', sticky('HTTP_COOKIE')), /^501 .*in a HTTPS pool/],
    [sticky('HTTP_COOKIE', { cookie_name: 'x' }), /^400 .*no other type takes one/],
    [sticky('APP_COOKIE', { cookie_name: 'a b' }), /^400 .*"cookie_name" is invalid/],
    [{ ...masked('255.0.0.0'), protocol: 'TCP' }, /^400 .*only for UDP/],
    ...['ffff::', '0.255.255.255'].map((mask) => [masked(mask), /^400 .*must be a netmask/]),
  ]);
  const none = { cookie_name: null, persistence_timeout: null, persistence_granularity: null };
  for (const pool of [
    poolOf('HTTP', sticky('HTTP_COOKIE')),
    poolOf('HTTP', sticky('APP_COOKIE', { cookie_name: 'sid' })),
    poolOf('UDP', sticky('SOURCE_IP', { persistence_timeout: 9 })),
    masked('255.255.0.0'),
  ])
    t.deepEqual((await create('pool', { ...own, ...pool })).session_persistence, {
      ...none,
      ...pool.session_persistence,
    });
});

test('monitors and members are refused with the reason', async (t) => {
  const { posts, balancer, create, lan, network, is, remove, get, call } = await startBalancers(t);
  const { id, vip_address } = await balancer();
  const [tcp, udp] = await Array.fromAsync(['TCP', 'UDP'], (each) =>
    create('pool', poolOf(each, { loadbalancer_id: id })),
  );
  const httpOnly = Object.entries({ http_method: 'GET', expected_codes: '200', domain_name: 'x' });
  await posts('healthmonitor', { ...check, pool_id: tcp.id }, [
    ...['TLS-HELLO', 'SCTP'].map((type) => [{ type }, /^501 .*monitors of type/]),
    ...httpOnly.map(([name, value]) => [{ type: 'TCP', [name]: value }, /^400 .*monitors of type TCP/]),
    ...['099', '200,600', ' 200', '200 '].map((expected_codes) => [
      { expected_codes },
      /^400 .*expected_codes/,
    ]),
    [{ url_path: 'x' }, /^400 .*url_path/],
    [{ domain_name: 'a b', http_version: 1.1 }, /^400 a b .*domain_name/],
    [{ domain_name: 'example.org', http_version: '1.0' }, /^400 .*must be 1.1/],
    [{ pool_id: udp.id, type: 'HTTPS' }, /^400 .*pools of protocol UDP/],
    [{ pool_id: udp.id, type: 'UDP-CONNECT', delay: 2 }, /^400 .*at least 3 seconds/],
    [{ pool_id: udp.id, type: 'UDP-CONNECT', delay: 3 }, ok],
    [{ type: 'HTTPS', delay: 1, url_path: '', expected_codes: '100 ,200,599' }, ok],
    [{}, /^409 .*already has a health monitor/],
  ]);
  const [twin, far] = [await lan(), await lan('10.1.0.0/24')];
  await posts(`pools/${udp.id}/member`, memberAt('10.0.0.9'), [
    [{ address: '255.255.255.255' }, /^400 .*member address/],
    [{ monitor_address: '::ffff:0:a00:9' }, /^400 .*monitor address/],
    [{ address: 'fd00::9' }, /^501 .*another IP version/],
    [{ request_sriov: true }, /^501/],
    [{ subnet_id: absent }, /^400 Subnet ID/],
    [{ address: vip_address, subnet_id: network.subnet.id }, /^400 .*its own load balancer/],
    [{ address: vip_address, subnet_id: twin.subnet.id }, ok],
    [{}, ok],
    [{}, /^409 .*ip 10.0.0.9 on protocol_port 80/],
    [{ protocol_port: 81, subnet_id: twin.subnet.id }, /^501 .*on different subnets/],
    [{ protocol_port: 81, subnet_id: far.subnet.id }, ok],
  ]);
  await is(remove(far.subnet), /^409 SubnetInUse .*load balancer ID uses it/);
  await is(remove(far), /^409 NetworkInUse .*load balancer ID uses it/);
  await is(remove(await far.addSubnet('10.2.0.0/24')));
  const path = `/lbaas/pools/${udp.id}/members`;
  const moved = memberAt('10.0.0.9', { subnet_id: twin.subnet.id });
  await is(call('PUT', path, { members: [moved, moved] }), /^400 .*given twice/);
  for (const member of [moved, memberAt('10.0.0.9')]) await is(call('PUT', path, { members: [member] }));
  t.like(await get(path), [moved]);
  await is(remove(tcp));
  t.like(await get('/lbaas/healthmonitors'), [
    { type: 'UDP-CONNECT', url_path: null, http_version: null },
    undefined,
  ]);
});

test('a load balancer has bounds, and each kind of part a quota', async (t) => {
  const { balancer, post, is, call, network, create } = await startBalancers(t);
  const listener = (protocol_port) => ({ protocol: 'TCP', protocol_port });
  const own = { loadbalancer_id: (await balancer({ listeners: times(50, listener) })).id };
  await is(post('listener', { ...own, ...listener(51) }), /^400 .*at most 50 listeners/);
  const members = (count, more?) =>
    times(count, (protocol_port) => memberAt('10.0.0.9', { protocol_port, ...more }));
  const full = await create('pool', poolOf('TCP', { ...own, members: members(500) }));
  await is(post(`pools/${full.id}/member`, memberAt('10.0.0.8')), /^400 .*at most 500 members/);
  const add = (members) => post('pool', poolOf('TCP', { ...own, members }));
  await is(add(members(9, { tags: times(100, (n) => `${n}`.padEnd(255)) })), /^400 .*204800 bytes/);
  const subnets = await is(
    call('POST', '/subnets', {
      subnets: times(11, (n) => ({ network_id: network.id, cidr: `10.${n}.0.0/24` })),
    }),
  );
  await is(
    add(subnets.map(({ id, gateway_ip }) => memberAt(gateway_ip, { subnet_id: id }))),
    /10 subnets with members/,
  );
  await is(call('PUT', '/lbaas/quotas/a', { quota: { listener: 50, pool: 1, health_monitor: 0 } }, 'admin'));
  await is(add([]), /^403 .*pool/);
  await is(post('healthmonitor', { ...check, pool_id: full.id }), /^403 .*healthmonitor/);
  await is(post('listener', { loadbalancer_id: (await balancer()).id, ...listener(1) }), /^403 .*listener/);
});
