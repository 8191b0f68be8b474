/** The rules of routers, their interfaces and floating IPs. */
import test from 'ava';
import { brokenInvariants } from './invariants.ts';
import { absent, at, idsOf, ipsOf, ok, provider, startRequests } from './requests.ts';

const via = (nexthop) => ({ routes: [{ destination: '10.9.0.0/16', nexthop }] });

test("only an admin changes a gateway's SNAT and addresses, and a member may repeat them", async (t) => {
  const { outside, lan, route, puts, change, get, store } = await startRequests(t);
  const [first, second, inside] = [await outside(), await outside('203.0.113.0/24'), await lan()];
  const router = await route(null, [inside.subnet]);
  const gateway = (fields) => ({ external_gateway_info: { network_id: first.id, ...fields } });
  const any = { subnet_id: first.subnet.id };
  const chosen = { enable_snat: false, external_fixed_ips: [{ ...any, ip_address: '192.0.2.9' }] };
  await puts(router, [
    [{ distributed: true }, /^403 .*distributed/],
    [{ distributed: false }, /^400 .*every router is distributed/, 'admin'],
    [{ external_gateway_info: { enable_snat: true } }, /^400 .*needs a network_id/],
    [gateway({ network_id: inside.id }), /^400 BadRequest .*not an external/],
    [gateway({ network_id: (await outside('10.0.0.0/16')).id }), /^400 BadRequest .*they overlap/],
    [gateway({ enable_snat: false }), /^403 .*enable_snat/],
    [gateway({ external_fixed_ips: [any, any] }), /^403 .*external_fixed_ips/],
    [gateway({ external_fixed_ips: chosen.external_fixed_ips }), /^403/],
    [gateway({ external_fixed_ips: [any] }), ok],
    [gateway({ enable_snat: true }), ok],
    [gateway(chosen), ok, 'admin'],
    [gateway(chosen), ok],
    [gateway({ enable_snat: true }), /^403/],
    [via('10.0.0.1'), /^400 InvalidRoutes .*must be another address/],
    [via('10.0.0.255'), /^400 InvalidRoutes/],
  ]);
  t.like(await change(router, gateway({ external_fixed_ips: [] })), gateway(chosen));
  t.true((await change(router, gateway({ network_id: second.id }))).external_gateway_info.enable_snat);
  t.deepEqual((await get('/ports?device_owner=network:router_gateway', 'admin')).map(ipsOf), [
    ['203.0.113.2'],
  ]);
  t.deepEqual(await brokenInvariants(store.reader()), []);
});

test('an interface is refused with the reason', async (t) => {
  const { lan, route, link, is, publish } = await startRequests(t);
  await publish('h1');
  const { subnet, addSubnet, addPort } = await lan();
  const shared = await lan('10.5.0.0/24', { shared: true, ...provider('flat', 'wire') }, 'admin');
  const router = await route(null, [subnet]);
  const [on, by] = [({ id }) => ({ subnet_id: id }), ({ id }) => ({ port_id: id })];
  for (const [body, expected, token] of [
    [{}, /^400 .*either subnet_id or port_id/],
    [{ ...on(subnet), port_id: absent }, /^400 .*either/],
    [{ port_id: `x${absent}` }, /^400 .*not a UUID/],
    [{ port_id: `${absent}x` }, /^400 .*not a UUID/],
    [{ port_id: absent.replaceAll('-', ''), subnet_id: '' }, /^404 PortNotFound/],
    [on(subnet), /^400 BadRequest .*already has a port/],
    [on(await addSubnet('10.1.0.0/24', { gateway_ip: null })), /^400 .*no gateway IP/],
    [on(shared.subnet), /^400 .*it belongs to another project/],
    [on(shared.subnet), /^400 .*flat network .* not an interface/, 'admin'],
    [by(await shared.addPort({}, 'member:a')), /^400 BadRequest .*its network belongs/],
    [by(await addPort()), /^400 .*they overlap/],
    [by(await addPort({ device_id: 'box' })), /^409 PortInUse .*by box/],
  ])
    await is(link(router, body, token), expected);
  await is(link(router, on(await addSubnet('fd00::/64', { ipv6_address_mode: 'slaac' }))), /ipv6_ra_mode/);
  await is(link(router, by(await addPort(at()))), /^400 .*needs a fixed IP/);
});

test('a port with several subnets becomes an interface, and leaves them one by one', async (t) => {
  const { lan, outside, route, link, unlink, is, show, puts, get, remove, store } = await startRequests(t);
  const [network, external] = [await lan(), await outside()];
  const ids = idsOf([
    network.subnet,
    await network.addSubnet('10.1.0.0/24'),
    await network.addSubnet('fd00::/64'),
  ]);
  const port = await network.addPort(at('10.0.0.5', '10.1.0.5', 'fd00::5'));
  const [router, port_id] = [await route(external, []), port.id];
  const common = { id: router.id, project_id: 'a', tenant_id: 'a', port_id, network_id: network.id };
  const answer = (subnet_ids) => ({ ...common, subnet_id: subnet_ids[0], subnet_ids });
  t.deepEqual((await link(router, { port_id })).body, answer(ids));
  t.like(await show(port), { device_id: router.id, port_security_enabled: false, status: 'ACTIVE' });
  await puts(port, [[at(), /^400 .*needs a fixed IP/]]);
  await puts(router, [[via('10.1.0.9'), ok]]);
  await is(remove(router), /^409 RouterInUse .*still has ports/);
  for (const [body, expected] of [
    [{}, /^400 .*give subnet_id or port_id/],
    [{ port_id: 'x' }, /^400 .*not a UUID/],
    [{ port_id: absent }, /^404 RouterInterfaceNotFound .*no interface ID/],
    [{ subnet_id: external.subnet.id }, /^404 RouterInterfaceNotFoundForSubnet .*on subnet/],
    [{ port_id, subnet_id: absent }, /^400 SubnetMismatchForPort .*not on subnet/],
    [{ subnet_id: ids[1] }, /^409 RouterInterfaceInUseByRoute .*via 10.1.0.9/],
  ])
    await is(unlink(router, body), expected);
  t.deepEqual((await unlink(router, { subnet_id: ids[0] })).body, answer([ids[0]]));
  t.deepEqual(ipsOf(await show(port)), ['10.1.0.5', 'fd00::5']);
  t.deepEqual(await brokenInvariants(store.reader()), []);
  await puts(router, [[{ routes: null }, ok]]);
  t.deepEqual((await unlink(router, { port_id })).body, answer(ids.slice(1)));
  t.deepEqual(await get('/ports'), []);
});

test('a floating IP points at one routed IPv4 address, which then stays', async (t) => {
  const { lan, outside, route, posts, puts, create, get, is, unlink } = await startRequests(t);
  const [network, external, other] = [await lan(), await outside(), await outside('203.0.113.0/24')];
  const [v6, second] = [await external.addSubnet('fd00::/64'), await external.addSubnet('198.51.100.0/24')];
  const router = await route(external, [network.subnet, await network.addSubnet('10.1.0.0/24')]);
  const port = await network.addPort(at('10.0.0.5', '10.0.0.6'));
  const [base, to] = [
    { floating_network_id: external.id },
    (last) => ({ port_id: port.id, fixed_ip_address: `10.0.0.${last}` }),
  ];
  const ip = await create('floatingip', { ...base, ...to(5), subnet_id: second.id });
  t.like(ip, { ...base, ...to(5), floating_ip_address: '198.51.100.2', router_id: router.id });
  const [gateway] = await get(`/ports?network_id=${external.id}`, 'admin');
  await posts('floatingip', base, [
    [{ floating_ip_address: '192.0.2.9' }, /^403 .*floating_ip_address/],
    [{ subnet_id: v6.id }, /^400 BadRequest .*needs an IPv4 subnet/],
    [{ port_id: port.id }, /^400 .*several IPv4 addresses/],
    [{ port_id: (await network.addPort(at())).id }, /^400 .*no IPv4 address\.$/],
    [to(7), /^400 .*no IPv4 address 10.0.0.7/],
    [to(5), /^409 FloatingIPPortAlreadyAssociated .*198.51.100.2/],
    [{ ...to(5), floating_network_id: other.id }, /^404 ExternalGatewayForFloatingIPNotFound .*reachable/],
    [{ port_id: gateway.id }, /^400 .*cannot have a floating IP/, 'admin'],
    [to(6), ok],
  ]);
  await puts(ip, [
    [{ fixed_ip_address: '10.0.0.6' }, /^400 .*needs a port_id/],
    [to(5), ok],
  ]);
  await puts(port, [
    [at('10.0.0.6'), /^409 IpAddressInUse Cannot remove 10.0.0.5/],
    [at('10.0.0.5', '10.0.0.6', '10.0.0.7'), ok],
  ]);
  await puts(router, [
    [{ external_gateway_info: { network_id: other.id } }, /^409 .*needs its gateway/],
    [{ external_gateway_info: { network_id: external.id } }, ok],
  ]);
  await is(unlink(router, { subnet_id: network.subnet.id }), /^409 .*interface for the floating IP/);
});

test("a floating IP goes through the subnet's gateway, or through the router whose interface it names", async (t) => {
  const { lan, outside, route, create, is, link, unlink } = await startRequests(t);
  const [network, external, other] = [await lan(), await outside(), await outside('203.0.113.0/24')];
  const [side, far] = [await route(external, []), await route(other, [])];
  const [sidePort, port] = [await network.addPort(), await network.addPort()];
  await is(link(side, { port_id: sidePort.id }));
  const main = await route(external, [network.subnet]);
  await is(link(far, { port_id: (await network.addPort()).id }));
  for (const [from, to, router] of [
    [external, port, main],
    [external, sidePort, side],
    [other, port, far],
    [other, sidePort, far],
  ])
    t.is((await create('floatingip', { floating_network_id: from.id, port_id: to.id })).router_id, router.id);
  await is(unlink(side, { port_id: sidePort.id }), /^409 RouterInterfaceInUseByFloatingIP .*192.0.2/);
});

test('a port forwarding keeps its address through a change, unless it gets another port', async (t) => {
  const { lan, outside, route, create, is, call, get, remove } = await startRequests(t);
  const [network, other, external] = [await lan(), await lan('10.1.0.0/24'), await outside()];
  for (const { subnet } of [network, other]) await route(external, [subnet]);
  const [gateway] = await get('/ports');
  const port = await network.addPort(at('10.0.0.5', '10.0.0.6'));
  const ip = await create('floatingip', { floating_network_id: external.id });
  const path = `/floatingips/${ip.id}/port_forwardings`;
  const target = { internal_port_id: port.id, internal_ip_address: '10.0.0.6' };
  const port_forwarding = { ...target, protocol: 'tcp', external_port: 80, internal_port: 80 };
  const { id } = await is(call('POST', path, { port_forwarding }));
  const put = (fields) => call('PUT', `${path}/${id}`, { port_forwarding: fields });
  t.like(await is(put({ protocol: 'udp' })), { ...target, protocol: 'udp', description: '' });
  await is(put({ internal_port_id: gateway.id }), /^400 BadRequest .*interface of a router/);
  await is(put({ internal_ip_address: '10.0.0.7' }), /no IPv4 address 10.0.0.7/);
  await is(put({ external_port: 8, external_port_range: '8:9' }), /^400 .*differ/);
  t.is((await is(put({ internal_port_id: (await other.addPort()).id }))).internal_ip_address, '10.1.0.2');
  await is(remove(ip), /^409 .*Delete its port forwardings first/);
  await is(call('GET', `${path}/${absent}`), /^404 .*Port Forwarding ID could not be found/);
});
