/** Port forwardings in the API, and what changes of other resources do to them. */
import test from 'ava';
import { startNetworkApi } from './serve.ts';

const start = async (t, formatLevel?) => {
  const api = await startNetworkApi(t, formatLevel);
  const { call, create } = api;
  const external = await create('network', { 'router:external': true }, 'admin');
  await create('subnet', { network_id: external.id, cidr: '192.0.2.0/24' }, 'admin');
  const routedPort = async (cidr) => {
    const network = await create('network', {});
    const subnet = await create('subnet', { network_id: network.id, cidr });
    const router = await create('router', { external_gateway_info: { network_id: external.id } });
    await call('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
    return { network, subnet, router, port: await create('port', { network_id: network.id }) };
  };
  const inside = await routedPort('10.0.0.0/24');
  const newIp = (fields?) => create('floatingip', { floating_network_id: external.id, ...fields });
  const ip = await newIp();
  const path = `/floatingips/${ip.id}/port_forwardings`;
  const defaults = { protocol: 'tcp', internal_port_id: inside.port.id };
  const request = (fields, { id } = ip) => [
    'POST',
    `/floatingips/${id}/port_forwardings`,
    { port_forwarding: { ...defaults, ...fields } },
  ];
  return {
    ...{ ...api, ...inside, ip, path, newIp, routedPort, request },
    async forward(...given) {
      const { status, body } = await call(...request(...given));
      t.is(status, 201, JSON.stringify(body));
      return body.port_forwarding;
    },
    showIp: async () => (await call('GET', `/floatingips/${ip.id}`)).body.floatingip,
    async refuses(expected, ...given) {
      const { status, body } = await call(...given);
      t.regex(`${status} ${body?.NeutronError?.type} ${body?.NeutronError?.message}`, expected);
    },
  };
};
const ports = (external_port, internal_port) => ({ external_port, internal_port });
const ranges = (external_port_range, internal_port_range) => ({ external_port_range, internal_port_range });

test('port forwarding: it is created, shown in its floating IP, changed and deleted', async (t) => {
  const { call, forward, showIp, refuses, service, ip, path, port, router, network } = await start(t);
  const target = { internal_port_id: port.id, internal_ip_address: port.fixed_ips[0].ip_address };
  const ssh = await forward({ ...ports('2222', 22), protocol: 'TCP', description: 'a "b"\n' });
  const summary = { id: ssh.id, protocol: 'tcp', ...ports(2222, 22), ...target };
  t.deepEqual(ssh, { ...summary, ...ranges('2222:2222', '22:22'), description: 'a "b"\n' });
  const media = await forward({ ...ranges('2200:2299', '1:100'), protocol: 'udp' });
  const { description: _, ...shown } = media;
  t.like(media, ports(null, null));
  const busy = await showIp();
  t.like(busy, { status: 'ACTIVE', router_id: router.id, port_id: null, fixed_ip_address: null });
  t.deepEqual(busy.port_forwardings, [summary, shown]);
  t.deepEqual((await call('GET', `${path}?protocol=udp&fields=id`)).body.port_forwardings, [
    { id: media.id },
  ]);
  t.deepEqual((await call('GET', `${path}?external_port=2222`)).body.port_forwardings, [ssh]);
  t.like((await service.topology.read(network.id, 'host')).routers[0], {
    floatingIps: [],
    forwardedIps: [
      {
        address: ip.floating_ip_address,
        rules: [{ external: { first: 2222, last: 2222 } }, { protocol: 'udp' }],
      },
    ],
  });
  t.deepEqual((await service.ports.get(port.id)).floatingIps, [], "it is none of a server's addresses");

  const changed = await call('PUT', `${path}/${ssh.id}`, { port_forwarding: { internal_port: 23 } });
  t.deepEqual(changed.body.port_forwarding, { ...ssh, internal_port: 23, internal_port_range: '23:23' });
  t.deepEqual((await call('GET', `${path}/${ssh.id}`)).body, changed.body);
  for (const { id } of [ssh, media]) t.is((await call('DELETE', `${path}/${id}`)).status, 204);
  await refuses(/^404 PortForwardingNotFound/, 'DELETE', `${path}/${ssh.id}`);
  t.like(await showIp(), { status: 'DOWN', router_id: null });
  t.is((await call('DELETE', `/floatingips/${ip.id}`)).status, 204);
});

test('port forwarding: a bad request gets one error and changes nothing', async (t) => {
  const api = await start(t);
  const { call, create, forward, request, refuses, showIp, newIp, ip, path, port, router } = api;
  await forward(ranges('100:199', '1100:1199'));
  const { id } = await forward(ports(80, 80));
  const [spare, far] = [await newIp(), await api.routedPort('10.1.0.0/24')];
  const owner = await create('port', { network_id: api.network.id });
  const associated = await newIp({ port_id: owner.id });
  const lonely = await create('subnet', { network_id: api.network.id, cidr: '10.2.0.0/24' });
  const unrouted = await create('port', {
    network_id: api.network.id,
    fixed_ips: [{ subnet_id: lonely.id }],
  });
  const before = await showIp();
  const free = ports(9, 9);
  const onRouter = (action, body) => ['PUT', `/routers/${router.id}${action}`, body];
  for (const [expected, ...given] of [
    [/^400 .*external tcp ports 199:199 collide/, ...request(ports(199, 9))],
    [/^400 .*internal tcp ports 1100:1100 collide/, ...request(ports(9, 1100), spare)],
    [/^400 .*collide/, 'PUT', `${path}/${id}`, { port_forwarding: { external_port: 100 } }],
    [/^400 .*equally many/, ...request(ranges('1:9', '22'))],
    [/^400 .*at most 1024 ports/, ...request(ranges('2000:2924', '3000:3924'))],
    ...['0:1', '9:8', '65535:65536'].map((range) => [/^400 .*upwards/, ...request(ranges(range, range))]),
    ...['1:2:3', '', '1 ', '-1', '1e3'].map((range) => [/^400/, ...request(ranges(range, range))]),
    [/^400 .*differ/, ...request({ ...free, ...ranges('8:9', '8:9') })],
    [/^400/, ...request(ports(65_536, 9))],
    [/^400 .*give internal_port/, ...request({ external_port: 9 })],
    [/^400 .*tcp or udp/, ...request({ ...free, protocol: 'icmp' })],
    [/^400 .*no IPv4 address/, ...request({ ...free, internal_ip_address: '10.0.0.250' })],
    [/^400 .*belongs to the project/, ...request({ ...free, project_id: 'b' })],
    [/^400 .*not reachable/, ...request({ ...free, internal_port_id: unrouted.id })],
    [/^400 .*behind another/, ...request({ ...free, internal_port_id: far.port.id })],
    [/^404 PortNotFound/, ...request({ ...free, internal_port_id: ip.id })],
    [/^409 PortHasBindingFloatingIP/, ...request({ ...free, internal_port_id: owner.id })],
    [/^409 FloatingIPPortAlreadyAssociated/, ...request(free, associated)],
    [/^404 PortForwardingNotFound/, 'GET', `/floatingips/${spare.id}/port_forwardings/${id}`],
    [/^409 FipInUseByPortForwarding/, 'DELETE', `/floatingips/${ip.id}`],
    [
      /^409 FipInUseByPortForwarding/,
      'PUT',
      `/floatingips/${ip.id}`,
      { floatingip: { port_id: far.port.id } },
    ],
    [/^400 PortHasPortForwarding/, 'PUT', `/floatingips/${spare.id}`, { floatingip: { port_id: port.id } }],
    [/^409 PortInUse/, 'PUT', `/routers/${far.router.id}/add_router_interface`, { port_id: port.id }],
  ])
    await refuses(expected, ...given);
  await call('DELETE', `/floatingips/${associated.id}`);
  await refuses(
    /^409 RouterInterfaceInUseByFloatingIP/,
    ...onRouter('/remove_router_interface', { subnet_id: api.subnet.id }),
  );
  await refuses(
    /^409 RouterExternalGatewayInUse/,
    ...onRouter('', { router: { external_gateway_info: null } }),
  );
  t.deepEqual(await showIp(), before);

  await forward(ranges('2000:2923', '3000:3923'));
  await forward({ ...ranges('1:65535', '1:65535'), protocol: 'udp' });
  const race = await Promise.all([9, 10].map((inner) => call(...request(ports(9, inner), spare))));
  t.deepEqual(race.map(({ status }) => status).sort(), [201, 400]);
});

test('port forwarding: it ends with the address or the port that it leads to', async (t) => {
  const { call, create, forward, showIp, ip, network, subnet, port } = await start(t);
  const fixed_ips = ['10.0.0.50', '10.0.0.51'].map((ip_address) => ({ subnet_id: subnet.id, ip_address }));
  const twin = await create('port', { network_id: network.id, fixed_ips });
  for (const [at, { ip_address }] of fixed_ips.entries())
    await forward({ ...ports(50 + at, 22), internal_port_id: twin.id, internal_ip_address: ip_address });
  await forward(ports(52, 22));
  const left = async () => (await showIp()).port_forwardings.map(({ external_port }) => external_port);
  await call('PUT', `/floatingips/${ip.id}`, { floatingip: { port_id: null } });
  t.deepEqual(await left(), [50, 51, 52]);
  await call('PUT', `/ports/${twin.id}`, { port: { fixed_ips: fixed_ips.slice(1) } });
  t.deepEqual(await left(), [51, 52]);
  await call('DELETE', `/ports/${twin.id}`);
  t.deepEqual(await left(), [52]);
  await call('DELETE', `/ports/${port.id}`);
  t.like(await showIp(), { status: 'DOWN', router_id: null });
});

test("port forwarding: one that an admin made to another project's port is not the member's to widen", async (t) => {
  const { call, create, request, refuses, showIp, network, path } = await start(t);
  const foreign = await create('port', { network_id: network.id, project_id: 'b' }, 'admin');
  const made = await call(...request({ ...ports(80, 80), internal_port_id: foreign.id }), 'admin');
  const change = { port_forwarding: { internal_port: 22 } };
  await refuses(/^400 .*another project/, 'PUT', `${path}/${made.body.port_forwarding.id}`, change);
  await call('DELETE', `/ports/${foreign.id}`, undefined, 'admin');
  t.deepEqual((await showIp()).port_forwardings, []);
});

test('port forwarding: it waits until every host is upgraded', async (t) => {
  const { refuses, request } = await start(t, 7);
  await refuses(/^409 .*format 8/, ...request(ports(80, 80)));
});
