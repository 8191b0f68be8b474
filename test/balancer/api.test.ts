/** The Load Balancer API, with the test in the place of the host that answers for a load balancer. */
import test from 'ava';
import { balancers, totalsKey } from '../../agent/balancer/collections.ts';
import { parseExpectedCodes } from '../../agent/balancer/resources/monitors.ts';
import { balancerSpecOf, balancerSpecsOn, saveReport } from '../../agent/balancer/specs.ts';
import { pendingMsMax } from '../../agent/balancer/status.ts';
import { excessProcesses } from '../../agent/fabric/balancer/haproxy/project-memory.ts';
import { usageOf } from '../../agent/table/transaction/usage.ts';
import { MiB } from '../../proto/units.ts';
import { exchange } from '../fake/exchange.ts';
import { startNetworkApi } from '../network/serve.ts';
import { prng } from '../sim/prng.ts';

const kinds = ['loadbalancer', 'listener', 'pool', 'member', 'healthmonitor'];
const check = { type: 'HTTP', delay: 5, timeout: 3, max_retries: 1 };
const roundRobin = { protocol: 'HTTP', lb_algorithm: 'ROUND_ROBIN' };
const membersOf = (count, more = {}) =>
  Array.from({ length: count }, (_, at) => ({
    address: `10.0.${(at + 10) >> 8}.${(at + 10) & 255}`,
    protocol_port: 8080,
    ...more,
  }));

const start = async (t, formatLevel?: number) => {
  const net = await startNetworkApi(t, formatLevel);
  const { store } = net.service;
  const call = async (line: string, body?: unknown, token = 'member:a') => {
    const [method, path] = line.split(' ');
    const url = `${net.url}/load-balancer/v2.0/lbaas${path}`;
    const headers = { 'x-auth-token': token, 'content-type': 'application/json' };
    const answer = await exchange(url, method, headers, JSON.stringify(body));
    return { status: answer.status, body: JSON.parse(answer.text || 'null') };
  };
  /** The content of a successful answer. */
  const ok = async (line: string, sent?: unknown, token?: string) => {
    const { status, body } = await call(line, sent, token);
    t.true(status < 300, `${line}: ${JSON.stringify(body)}`);
    return body && Object.values(body)[0];
  };
  const subnetOf = async (cidr: string, token?: string, fields = {}) => {
    const network = await net.create('network', fields, token);
    return net.create(
      'subnet',
      { network_id: network.id, cidr, ip_version: cidr.includes(':') ? 6 : 4 },
      token,
    );
  };
  const subnet = await subnetOf('10.0.0.0/16');
  const balancer = (fields = {}, token?: string) =>
    ok('POST /loadbalancers', { loadbalancer: { vip_subnet_id: subnet.id, ...fields } }, token);
  const tree = (fields = {}) =>
    balancer({
      listeners: [
        {
          ...{ protocol: 'HTTP', protocol_port: 80 },
          default_pool: { name: 'web', ...roundRobin, members: membersOf(2), healthmonitor: check },
        },
      ],
      ...fields,
    });
  const spec = async (id: string) => balancerSpecOf(store.reader(), await balancers.get(store.reader(), id));
  const report = async (id: string, fields = {}) => {
    const { revision } = await spec(id);
    await store.transact(id, (tx) =>
      saveReport(tx, id, { revision, problem: null, failedMemberIds: [], ...fields }),
    );
  };
  const usage = () => Promise.all([...kinds, 'port'].map((kind) => usageOf(store.reader(), 'a', kind)));
  return { net, store, call, ok, subnetOf, subnet, balancer, tree, spec, report, usage };
};

test('a tree is created in one call, reaches the data plane, and is deleted without a trace', async (t) => {
  const { net, store, call, ok, subnet, tree, usage } = await start(t);
  const announced = [];
  net.service.topology.onChange((ids) => announced.push(...ids));
  const made = await tree({ name: 'shop', provider: 'ovn', vip_address: '10.0.9.9', tags: ['a', 'b'] });
  t.like(made, {
    provisioning_status: 'PENDING_CREATE',
    operating_status: 'OFFLINE',
    vip_address: '10.0.9.9',
  });
  t.true(announced.includes(subnet.network_id) && announced.includes('balancers'));
  const [spec] = await balancerSpecsOn(store.reader(), subnet.network_id);
  t.like(spec, {
    revision: 1,
    vipPort: { id: made.vip_port_id, hostId: null, fixedIps: [{ address: '10.0.9.9' }] },
    listeners: [{ port: 80, poolId: made.pools[0].id, connectionLimit: null, allowedCidrs: null }],
    pools: [
      {
        monitor: { http: { path: '/', expectedCodes: [[200, 200]] } },
        members: [{ weight: 1 }, { port: 8080 }],
      },
    ],
  });
  t.deepEqual(await usage(), [1, 1, 1, 2, 1, 1]);
  t.is((await call(`DELETE /loadbalancers/${made.id}`)).status, 400);
  await ok(`DELETE /loadbalancers/${made.id}?cascade=True`);
  t.deepEqual(await usage(), [0, 0, 0, 0, 0, 0]);
  t.deepEqual(await call(`GET /loadbalancers/${made.id}`), {
    status: 404,
    body: { faultcode: 'Client', faultstring: `Load Balancer ${made.id} not found.`, debuginfo: null },
  });
  t.is((await net.call('DELETE', `/networks/${subnet.network_id}`)).status, 204);
  t.deepEqual(
    net.events.map(({ action, target, detail }) => [action, target, detail.name]),
    ['create', 'delete'].map((verb) => [`load_balancer.${verb}`, made.id, 'shop']),
  );
});

test.serial('statuses follow the reports, and nothing is pending for ever', async (t) => {
  const { net, ok, tree, report } = await start(t);
  const { id, pools, listeners } = await tree();
  const [first, second] = pools[0].members;
  /** Of the load balancer, the pool and the two members. */
  const statuses = async (kind: string) => {
    const { loadbalancer } = await ok(`GET /loadbalancers/${id}/status`);
    const [pool] = loadbalancer.listeners[0].pools;
    return [loadbalancer, pool, ...pool.members].map((part) => part[`${kind}_status`]).join(' ');
  };
  await report(id, { failedMemberIds: [first.id] });
  t.is(await statuses('provisioning'), 'ACTIVE ACTIVE ACTIVE ACTIVE');
  t.is(await statuses('operating'), 'DEGRADED DEGRADED ERROR ONLINE');
  await report(id, { failedMemberIds: [first.id, second.id] });
  t.is(await statuses('operating'), 'ERROR ERROR ERROR ERROR');

  await ok(`PUT /pools/${pools[0].id}/members/${first.id}`, { member: { weight: 0 } });
  t.is(await statuses('provisioning'), 'PENDING_UPDATE PENDING_UPDATE PENDING_UPDATE ACTIVE');
  await report(id, { problem: 'no haproxy' });
  t.is(await statuses('provisioning'), 'ERROR ERROR ERROR ACTIVE');
  await report(id);
  await report(id, { revision: 1, problem: 'from a host that lags' });
  t.is(await statuses('provisioning'), 'ACTIVE ACTIVE ACTIVE ACTIVE');
  t.is(await statuses('operating'), 'ONLINE ONLINE DRAINING ONLINE');

  await ok(`PUT /loadbalancers/${id}`, { loadbalancer: { admin_state_up: false } });
  t.is((await ok(`GET /listeners/${listeners[0].id}`)).operating_status, 'OFFLINE');
  const laterMs = net.runtime.clock.wallMs() + pendingMsMax + 1;
  const { wallMs } = net.runtime.clock;
  t.teardown(() => Object.assign(net.runtime.clock, { wallMs }));
  net.runtime.clock.wallMs = () => laterMs;
  t.is(await statuses('provisioning'), 'ERROR ACTIVE ACTIVE ACTIVE');
});

test('statistics are summed over the copies, and outlast each of them', async (t) => {
  const { net, ok, balancer } = await start(t);
  const { id, listeners } = await balancer({ listeners: [{ protocol: 'TCP', protocol_port: 80 }] });
  const copy = (hostId, copyId, totalConnections) => {
    const counts = { activeConnections: 1, totalConnections, bytesIn: 3, bytesOut: 4, requestErrors: 5 };
    return { hostId, copyId, listeners: { [listeners[0].id]: counts, deleted: counts } };
  };
  const shown = async (...running) => {
    net.statistics.set(id, running);
    const stats = await ok(`GET /loadbalancers/${id}/stats`);
    t.deepEqual(await ok(`GET /listeners/${listeners[0].id}/stats`), stats);
    return [stats.active_connections, stats.total_connections, stats.bytes_out];
  };
  t.deepEqual(await shown(copy('a', '1', 10), copy('b', '1', 100)), [2, 110, 8]);
  t.deepEqual(await shown(copy('a', '1', 9)), [1, 110, 8], 'b is silent, and a has lost a count');
  t.deepEqual(await shown(copy('a', '1', 11), copy('b', '1', 101)), [2, 112, 8]);
  t.deepEqual(await shown(copy('b', '2', 1_000)), [1, 1_112, 12], 'b has rebooted');
  await net.service.topology.saveCounts(id, copy('b', '1', 101));
  t.deepEqual(await shown(copy('b', '2', 1_000)), [1, 1_112, 12], 'its first copy is heard late');
  await net.service.topology.saveCounts(id, copy('b', '2', 2_000));
  t.deepEqual(await shown(), [0, 2_112, 12], 'b has given up its copy');
  await ok(`DELETE /loadbalancers/${id}?cascade=true`);
  await net.service.topology.saveCounts(id, copy('a', '2', 1));
  t.is(await net.service.store.reader().get(totalsKey(id)), undefined);
});

test('parts are changed one by one, and what is down or unused does not reach the data plane', async (t) => {
  const { ok, balancer, spec, usage } = await start(t);
  const { id } = await balancer();
  const listener = await ok('POST /listeners', {
    listener: {
      ...{ loadbalancer_id: id, protocol: 'HTTP', protocol_port: '80', connection_limit: 9 },
      insert_headers: { 'X-Forwarded-For': 'True', 'X-Forwarded-Port': 'false' },
      allowed_cidrs: ['192.0.2.7/24', '192.0.2.0/24'],
    },
  });
  await ok('POST /pools', { pool: { loadbalancer_id: id, ...roundRobin } });
  const pool = await ok('POST /pools', { pool: { listener_id: listener.id, ...roundRobin } });
  const monitor = await ok('POST /healthmonitors', { healthmonitor: { pool_id: pool.id, ...check } });
  const member = await ok(`POST /pools/${pool.id}/members`, { member: membersOf(1)[0] });
  t.like(await spec(id), {
    revision: 6,
    listeners: [{ insertHeaders: ['X-Forwarded-For'], allowedCidrs: ['192.0.2.0/24'], connectionLimit: 9 }],
    pools: [{ id: pool.id, members: [{ id: member.id }] }],
  });
  await ok(`PUT /listeners/${listener.id}`, { listener: { allowed_cidrs: [], connection_limit: null } });
  await ok(`PUT /healthmonitors/${monitor.id}`, { healthmonitor: { admin_state_up: false } });
  await ok(`PUT /pools/${pool.id}/members/${member.id}`, { member: { admin_state_up: false } });
  const { listeners, pools } = await spec(id);
  t.like(listeners[0], { allowedCidrs: null, connectionLimit: null });
  t.deepEqual(
    pools.map(({ monitor, members }) => [monitor, members]),
    [[null, []]],
  );
  await ok(`DELETE /pools/${pool.id}`);
  t.is((await ok(`GET /listeners/${listener.id}`)).default_pool_id, null);
  t.deepEqual(await usage(), [1, 1, 1, 0, 0, 1]);
});

test('a batch matches members by address and port', async (t) => {
  const { ok, tree, spec, report, usage } = await start(t);
  const { id, pools } = await tree();
  const path = `/pools/${pools[0].id}/members`;
  const [first, second, third] = membersOf(3);
  await ok(`PUT ${path}?additive_only=true`, { members: [{ ...first, monitor_port: 81 }, third] });
  await report(id);
  t.deepEqual(
    (await ok(`GET ${path}`)).map(({ monitor_port }) => monitor_port),
    [81, null, null],
  );
  await ok(`PUT ${path}`, { members: [second, { ...first, name: 'one' }] });
  t.like(await ok(`GET ${path}`), [
    { id: pools[0].members[0].id, name: 'one', monitor_port: null, provisioning_status: 'PENDING_UPDATE' },
    { id: pools[0].members[1].id, provisioning_status: 'ACTIVE' },
  ]);
  t.is((await usage())[3], 2);
  const spelled = (address) => ({ members: [{ address, protocol_port: 1 }] });
  await ok(`PUT ${path}`, spelled('fd00::1'));
  await ok(`PUT ${path}?additive_only=true`, spelled('FD00:0:0::1'));
  t.deepEqual(
    (await ok(`GET ${path}`)).map(({ address }) => address),
    ['FD00:0:0::1'],
  );
  t.is((await spec(id)).pools[0].members[0].address, 'fd00::1');
});

test("a bad request gets Octavia's status and changes nothing", async (t) => {
  const { call, ok, subnet, subnetOf, tree, spec, usage } = await start(t);
  const { id, listeners, pools, vip_address } = await tree({
    pools: [
      { name: 'udp', ...roundRobin, protocol: 'UDP' },
      { name: 'bare', ...roundRobin },
    ],
  });
  const [udp, bare, web] = ['udp', 'bare', 'web'].map((name) => pools.find((pool) => pool.name === name));
  const other = await tree();
  const foreign = await subnetOf('10.9.0.0/24', 'member:b');
  const post = (path, kind, base) => (status, fields) => [
    status,
    `POST ${path}`,
    { [kind]: { ...base, ...fields } },
  ];
  const balancer = post('/loadbalancers', 'loadbalancer', { vip_subnet_id: subnet.id });
  const listener = post('/listeners', 'listener', {
    loadbalancer_id: id,
    protocol: 'TCP',
    protocol_port: 81,
  });
  const pool = post('/pools', 'pool', { loadbalancer_id: id, ...roundRobin });
  const member = post(`/pools/${web.id}/members`, 'member', { address: '10.0.5.5', protocol_port: 8080 });
  const monitor = post('/healthmonitors', 'healthmonitor', { pool_id: bare.id, ...check });
  const cookie = { session_persistence: { type: 'HTTP_COOKIE' } };
  const before = [await spec(id), await usage()];
  for (const [status, line, body] of [
    balancer(400, { vip_subnet_id: null }),
    balancer(400, { vip_subnet_id: foreign.id }),
    balancer(400, { vip_network_id: foreign.network_id }),
    balancer(400, { vip_address: '10.9.0.9' }),
    balancer(409, { vip_address: other.vip_address }),
    balancer(400, { vip_port_id: other.vip_port_id }),
    balancer(400, { provider: 'f5' }),
    balancer(400, { flavor_id: id }),
    balancer(400, { colour: 'red' }),
    balancer(403, { project_id: 'b' }),
    balancer(501, { additional_vips: [{ subnet_id: subnet.id }] }),
    balancer(400, { listeners: [{ protocol: 'TCP', protocol_port: 1, default_pool: { name: 'none' } }] }),
    balancer(400, { pools: [{ ...roundRobin, members: membersOf(1, { address: '127.0.0.1' }) }] }),
    listener(409, { protocol_port: 80 }),
    listener(400, { protocol_port: 65_536 }),
    listener(400, { default_pool_id: udp.id }),
    listener(404, { default_pool_id: other.pools[0].id }),
    listener(400, { insert_headers: { 'X-Forwarded-For': 'true' } }),
    listener(400, { protocol: 'HTTP', insert_headers: { 'X-SSL-Issuer': 'true' } }),
    listener(400, { allowed_cidrs: ['fd00::/8'] }),
    listener(400, { allowed_cidrs: ['10.0.0.0/8 }'] }),
    listener(400, { timeout_client_data: 2 ** 31 }),
    listener(501, { protocol: 'TERMINATED_HTTPS' }),
    listener(501, { l7policies: [{ action: 'REJECT' }] }),
    listener(501, { default_pool: { ...roundRobin, protocol: 'PROXY', ...cookie } }),
    pool(400, { loadbalancer_id: null }),
    pool(409, { listener_id: listeners[0].id }),
    pool(400, { listener_id: other.listeners[0].id }),
    pool(400, { session_persistence: { type: 'APP_COOKIE' } }),
    pool(400, { session_persistence: { type: 'APP_COOKIE', cookie_name: 'a\nb' } }),
    pool(400, { session_persistence: { type: 'SOURCE_IP', persistence_timeout: 5 } }),
    pool(400, {
      protocol: 'UDP',
      session_persistence: { type: 'SOURCE_IP', persistence_granularity: '255.0.255.0' },
    }),
    pool(501, { protocol: 'TCP', ...cookie }),
    pool(501, { tls_enabled: true }),
    pool(501, { protocol: 'UDP', lb_algorithm: 'LEAST_CONNECTIONS' }),
    pool(501, { members: membersOf(1, { subnet_id: (await subnetOf('10.0.0.0/24')).id }) }),
    ...['169.254.169.254', '::ffff:127.0.0.1', 'fe80::a9fe:a9fe', '0.0.0.0', '224.0.0.1', 'web'].flatMap(
      (address) => [member(400, { address }), member(400, { monitor_address: address })],
    ),
    member(409, membersOf(1)[0]),
    member(400, { subnet_id: foreign.id }),
    member(400, { weight: 257 }),
    member(400, { address: vip_address }),
    [400, `PUT /pools/${web.id}/members`, { members: [...membersOf(1), ...membersOf(1)] }],
    [404, `DELETE /pools/${bare.id}/members/${web.members[0].id}`],
    monitor(409, { pool_id: web.id }),
    monitor(400, { type: 'UDP-CONNECT' }),
    monitor(400, { type: 'TCP', url_path: '/' }),
    monitor(400, { url_path: '/a b' }),
    monitor(400, { expected_codes: '300-200' }),
    monitor(400, { domain_name: 'example.org' }),
    monitor(400, { delay: 0 }),
    monitor(501, { type: 'PING' }),
    [400, `PUT /listeners/${listeners[0].id}`, { listener: { protocol_port: 81 } }],
    [400, 'GET /pools?colour=red'],
  ]) {
    const answer = await call(line, body);
    t.is(answer.status, status, `${line} ${JSON.stringify(body)}: ${answer.body.faultstring}`);
  }
  t.deepEqual([await spec(id), await usage()], before);
  await ok(...listener(201, { protocol: 'UDP', protocol_port: 80, sni_container_refs: [] }).slice(1));
});

test('a VIP is a port that takes a floating IP, and that nothing else can take or change', async (t) => {
  const { net, ok, subnet, balancer } = await start(t);
  const given = await net.create('port', { network_id: subnet.network_id });
  const { id, vip_address } = await balancer({ vip_subnet_id: null, vip_port_id: given.id });
  const path = `/ports/${given.id}`;
  t.is(vip_address, given.fixed_ips[0].ip_address);
  t.like((await net.call('GET', path)).body.port, { device_id: `lb-${id}`, status: 'ACTIVE' });
  for (const [status, port] of [
    [409, { device_id: '' }],
    [409, { fixed_ips: [] }],
    [409, { admin_state_up: false }],
    [400, { security_groups: given.security_groups }],
    [200, { name: 'vip', security_groups: [], fixed_ips: given.fixed_ips }],
  ])
    t.is((await net.call('PUT', path, { port })).status, status, JSON.stringify(port));
  t.is((await net.call('DELETE', path)).status, 409);
  await t.throwsAsync(
    net.service.ports.plan({ projectId: 'a', isAdmin: false }, [{ portId: given.id }], []),
    {
      message: /in use/,
    },
  );
  await ok(`DELETE /loadbalancers/${id}`);
  t.like((await net.call('GET', path)).body.port, {
    device_id: '',
    port_security_enabled: true,
    security_groups: given.security_groups,
  });
  t.is((await net.call('DELETE', path)).status, 204);

  const outside = await net.create('network', { 'router:external': true }, 'admin');
  await net.create('subnet', { network_id: outside.id, cidr: '203.0.113.0/24', ip_version: 4 }, 'admin');
  const router = await net.create('router', { external_gateway_info: { network_id: outside.id } });
  await net.call('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  const made = await balancer({ vip_subnet_id: null, vip_network_id: subnet.network_id });
  const floating = await net.create('floatingip', {
    floating_network_id: outside.id,
    port_id: made.vip_port_id,
  });
  t.like(floating, { fixed_ip_address: made.vip_address, status: 'ACTIVE' });
  await ok(`DELETE /loadbalancers/${made.id}`);
  t.is((await net.call('GET', `/floatingips/${floating.id}`)).body.floatingip.port_id, null);
});

test('an adopted port gets back only the security groups that it can still have', async (t) => {
  const { net, ok, subnet, balancer } = await start(t);
  const kept = await net.create('security_group', { name: 'kept' });
  for (const port_security_enabled of [true, false]) {
    const gone = await net.create('security_group', { name: 'gone' });
    const port = await net.create('port', {
      network_id: subnet.network_id,
      security_groups: [kept.id, gone.id],
    });
    const { id } = await balancer({ vip_port_id: port.id });
    t.is((await net.call('DELETE', `/security-groups/${gone.id}`)).status, 204);
    await net.call('PUT', `/ports/${port.id}`, { port: { port_security_enabled } });
    await ok(`DELETE /loadbalancers/${id}`);
    const { security_groups } = (await net.call('GET', `/ports/${port.id}`)).body.port;
    t.deepEqual(security_groups, port_security_enabled ? [kept.id] : []);
  }
});

test('a cloud with only user-mode networking refuses load balancers', async (t) => {
  const { net, call, subnet, balancer } = await start(t);
  const publish = (hostId, tunnel) =>
    net.service.topology.publishHost({ hostId, tunnel, physicalNetworks: [], supportsVlan: false });
  await publish('one', null);
  const { status, body } = await call('POST /loadbalancers', { loadbalancer: { vip_subnet_id: subnet.id } });
  t.is(status, 409);
  t.regex(body.faultstring, /agent runs as root/);
  await publish('two', { address: '192.0.2.2', port: 4789 });
  await balancer();
});

test("a project's haproxy processes may grow by 1 GiB together, and then the largest end", (t) => {
  const use = (projectId, ...sizes) => ({
    spec: { projectId, listeners: [], pools: [] },
    processes: sizes.map((size) => ({ pid: size, bytes: size * MiB })),
  });
  const ended = (...uses) => excessProcesses(uses).map(({ pid }) => pid);
  const idle = Array.from({ length: 1_000 }, () => use('a', 4));
  t.deepEqual(ended(...idle, use('a', 500, 32), use('a', 508), use('b', 510)), []);
  t.deepEqual(ended(...idle, use('a', 500, 33), use('a', 508), use('b', 510)), [500]);
  t.deepEqual(ended(...[401, 404, 402, 403].map((size) => use('a', size))), [404, 403]);
});

test('a subnet with members can be neither deleted nor withdrawn', async (t) => {
  const { net, ok, subnetOf, tree } = await start(t);
  const shared = await subnetOf('10.8.0.0/24', 'admin', { shared: true });
  const members = `/pools/${(await tree()).pools[0].id}/members`;
  await ok(`PUT ${members}`, { members: [{ address: '10.8.0.9', protocol_port: 80, subnet_id: shared.id }] });
  const attempts = async () => [
    (await net.call('PUT', `/networks/${shared.network_id}`, { network: { shared: false } }, 'admin')).status,
    (await net.call('DELETE', `/subnets/${shared.id}`, undefined, 'admin')).status,
    (await net.call('DELETE', `/networks/${shared.network_id}`, undefined, 'admin')).status,
  ];
  t.deepEqual(await attempts(), [409, 409, 409]);
  await ok(`PUT ${members}`, { members: [] });
  t.deepEqual(await attempts(), [200, 204, 204]);
});

test('lists filter, sort and page', async (t) => {
  const { call, ok, tree, balancer } = await start(t);
  const { id } = await tree({ name: 'b', tags: ['x', 'y'] });
  await tree({ name: 'a', tags: ['x'] });
  await balancer({ name: 'c', tags: [''], admin_state_up: false });
  const names = async (query) => (await ok(`GET /loadbalancers?${query}`)).map(({ name }) => name).join('');
  t.is(await names('sort=name:desc'), 'cba');
  t.is(await names('sort=name&limit=-1'), 'abc');
  t.is(await names('tags=x&tags=y'), 'b');
  t.is(await names('not-tags-any=x,y'), 'c');
  t.is(await names('admin_state_up=True&sort_key=name'), 'ab');
  const { body } = await call('GET /loadbalancers?sort=name&limit=2&fields=name');
  t.deepEqual(body.loadbalancers, [{ name: 'a' }, { name: 'b' }]);
  t.is(await names(body.loadbalancers_links[0].href.split('?')[1]), 'c');
  t.is((await ok(`GET /pools?loadbalancer_id=${id}`)).length, 1);
  t.is(await names('name=a'), 'a');
  t.deepEqual(await ok('GET /providers?fields=name&name=ovn'), [{ name: 'ovn' }]);
  for (const query of ['', `?loadbalancer_id=${id}`])
    t.deepEqual(await ok(`GET /listeners${query}`, undefined, 'member:b'), []);
  t.is((await call('GET /listeners?project_id=a', undefined, 'member:b')).status, 403);
  t.is((await ok('GET /listeners', undefined, 'admin')).length, 2);
});

test('quotas hold for whole trees, batches and parallel requests', async (t) => {
  const { call, ok, subnet, tree, usage } = await start(t);
  t.like(await ok('PUT /quotas/a', { quota: { load_balancer: 2, member: 3 } }, 'admin'), { loadbalancer: 2 });
  const { pools } = await tree();
  t.is((await call(`PUT /pools/${pools[0].id}/members`, { members: membersOf(4) })).status, 403);
  await ok(`PUT /pools/${pools[0].id}/members`, { members: membersOf(3, { protocol_port: 1 }) });
  const create = (fields) =>
    call('POST /loadbalancers', { loadbalancer: { vip_subnet_id: subnet.id, ...fields } });
  t.is((await create({ pools: [{ ...roundRobin, members: membersOf(1) }] })).status, 403);
  t.deepEqual((await Promise.all([{}, {}].map(create))).map(({ status }) => status).sort(), [201, 403]);
  t.deepEqual(await usage(), [2, 1, 1, 3, 1, 2]);
  t.like(await ok('PUT /quotas/a', { quota: { member: null } }, 'admin'), {
    loadbalancer: 2,
    member: 50_000,
  });
  t.deepEqual(await ok('GET /quotas', undefined, 'member:b'), []);
  await ok('DELETE /quotas/a', undefined, 'admin');
  t.deepEqual(await ok('GET /quotas/a'), await ok('GET /quotas/defaults'));
});

test('until every host is upgraded there are no load balancers', async (t) => {
  const { call, ok, subnet } = await start(t, 7);
  const { status, body } = await call('POST /loadbalancers', { loadbalancer: { vip_subnet_id: subnet.id } });
  t.is(status, 409);
  t.regex(body.faultstring, /format 8/);
  t.deepEqual(await ok('GET /loadbalancers'), []);
});

test('expected codes are ranges of statuses, or a bad request', (t) => {
  const random = prng(1);
  const isRead = (text) => {
    try {
      return parseExpectedCodes(text).every(([from, to]) => from >= 100 && from <= to && to < 600);
    } catch (error) {
      return error.code === 'BAD_REQUEST';
    }
  };
  const texts = Array.from({ length: 300 }, () =>
    Array.from({ length: 1 + random.int(3) }, () => random.int(700)).join(random.pick([...',,-- \nx'])),
  );
  t.deepEqual(
    texts.filter((text) => !isRead(text)),
    [],
  );
  t.deepEqual(['200-204', '200, 302'].map(parseExpectedCodes).map(String), ['200,204', '200,200,302,302']);
});
