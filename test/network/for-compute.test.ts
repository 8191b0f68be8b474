/** The Network service as Compute uses it. */
import test from 'ava';
import { hostFilter } from '../../agent/network/service/host-filter.ts';
import { absent, callerOf, idsOf, ipsOf, provider, startRequests } from './requests.ts';

const [caller, admin] = [callerOf('a'), callerOf('p-admin', true)];
const binding = { deviceId: 'vm', zone: 'z', hostId: 'h1', dnsName: 'web' };

test('a plan resolves ports, addresses and groups, or names what is wrong', async (t) => {
  const { lan, create, service, rejects } = await startRequests(t);
  const { plan } = service.ports;
  const { id: networkId, addPort } = await lan('fd00::/64');
  const [web, twin] = await Array.fromAsync(['web', 'twin', 'twin'], (name) =>
    create('security_group', { name }),
  );
  const { id: portId, security_groups } = await addPort();
  const nics = await plan(
    caller,
    [{ portId }, { networkId, fixedIp: 'FD00::09' }],
    ['web', twin.id, 'default'],
  );
  t.deepEqual(nics[0], { portId, isNew: false, networkId, fixedIp: null, securityGroupIds: [] });
  t.like(nics[1], {
    isNew: true,
    fixedIp: 'fd00::9',
    securityGroupIds: [web.id, twin.id, ...security_groups],
  });
  t.deepEqual((await plan(caller, [{ networkId }], ['default']))[0].securityGroupIds, []);
  await rejects(plan(caller, [], ['twin']), /^NoUniqueMatch .*named twin/);
  await rejects(plan(caller, [], ['none']), /^SecurityGroupNotFound .*none/);
  await rejects(plan(admin, [{ portId }], []), /^PortNotUsable .*another project/);
  await rejects(
    plan(caller, [{ networkId: (await create('network')).id }], []),
    /^NetworkRequiresSubnet .*needs/,
  );
});

test('the default network is the automatic one, else the only own one, else the only shared one', async (t) => {
  const { lan, outside, create, service, get } = await startRequests(t);
  const chosen = async (project = 'a') =>
    (await service.ports.plan(callerOf(project), 'default', []))[0].networkId;
  await create('network');
  await outside(undefined, { project_id: 'a' });
  const shared = await outside(undefined, { shared: true });
  t.deepEqual([await chosen(), await chosen('p-admin')], [shared.id, shared.id]);
  t.is((await lan()).id, await chosen());
  await lan();
  const automatic = await chosen();
  t.deepEqual(idsOf(await get('/networks?name=auto_allocated_network')), [automatic]);
  t.is(await chosen(), automatic);
});

test('a port has one server, and its release deletes it only if it was made for that', async (t) => {
  const { lan, plug, service, rejects, show } = await startRequests(t);
  const { ports } = service;
  const network = await lan();
  const given = await network.addPort();
  await network.addPort();
  await plug({ portId: given.id });
  const [nic] = await ports.plan(caller, [{ networkId: network.id, fixedIp: '10.0.0.9' }], []);
  const made = await ports.attach(caller, { ...nic, isClosed: true, macAddress: given.mac_address }, binding);
  t.like(made, { deviceOwner: 'compute:z', unknownHost: '', fixedIps: [{ address: '10.0.0.9' }] });
  t.deepEqual([made.securityGroups, idsOf(made.subnets)], [[], [network.subnet.id]]);
  t.not(made.macAddress, given.mac_address);
  t.is((await ports.attach(caller, nic, { ...binding, dnsName: 'db' })).dnsName, 'db');
  await rejects(ports.attach(caller, nic, { ...binding, deviceId: 'other' }), /^PortInUse/);
  await rejects(ports.attach(caller, { ...nic, isNew: false, portId: absent }, binding), /^PortNotFound/);
  await ports.release(made.id, 'other');
  t.deepEqual(idsOf(await ports.ofProject('a')), [given.id, made.id]);
  t.deepEqual(idsOf(await Array.fromAsync(ports.walk())).sort(), [given.id, made.id].sort());
  await ports.changeAddresses(caller, given.id, { addIn: network.subnet.id });
  await ports.changeAddresses(caller, given.id, { remove: '10.0.0.2' });
  t.deepEqual(ipsOf(await show(given)), ['10.0.0.4']);
  for (const { id } of [given, made, made]) await ports.release(id, 'vm');
  t.is(await ports.get(made.id), undefined);
  t.like(await ports.get(given.id), { deviceId: '', hostId: null, dnsName: '' });
  t.is(
    (await ports.attach(caller, { ...nic, macAddress: made.macAddress }, binding)).macAddress,
    made.macAddress,
  );
});

test('a port is active while the host that it is bound to has plugged it', async (t) => {
  const { lan, plug, service, topology, change } = await startRequests(t);
  const port = await plug({ networkId: (await lan()).id });
  const { rebind, prepareMove, get } = service.ports;
  for (const [step, expected] of [
    [() => topology.setPlugged(port, 'h2', true), { status: 'DOWN' }],
    [() => topology.setPlugged({ id: absent }, 'h1', true), { status: 'DOWN' }],
    [() => topology.setPlugged(port, 'h1', true), { status: 'ACTIVE', revision: 2 }],
    [() => topology.setPlugged(port, 'h1', true), { revision: 2 }],
    [() => change(port, { admin_state_up: false }), { status: 'DOWN' }],
    [() => change(port, { admin_state_up: true }), { status: 'ACTIVE' }],
    [() => prepareMove('vm', 'h1'), { targetHostId: null }],
    [() => rebind({ ...binding, hostId: 'h2' }), { status: 'DOWN' }],
    [() => rebind({ ...binding, hostId: null }), { status: 'DOWN' }],
  ]) {
    await step();
    t.like(await get(port.id), expected, String(step));
  }
});

test('a port on a remote hypervisor takes no setting that nothing would enforce', async (t) => {
  const { lan, plug, service, rejects, puts, change } = await startRequests(t);
  const network = await lan();
  await rejects(plug({ networkId: network.id }, { isOutside: true }), /cannot enforce/);
  const port = await network.addPort({ port_security_enabled: false });
  t.is((await plug({ portId: port.id }, { isOutside: true })).status, 'ACTIVE');
  await puts(port, [[{ admin_state_up: false }, /^400 .*cannot enforce/]]);
  await service.ports.release(port.id, 'vm');
  await change(port, { port_security_enabled: true });
});

test("security groups are managed, and added to and removed from all of a server's ports", async (t) => {
  const { lan, plug, service, rejects } = await startRequests(t);
  const groups = service.securityGroups;
  const [usual] = idsOf(await groups.list(caller));
  const { id } = await groups.create(caller, { name: 'x' });
  t.like(await groups.update(caller, id, { name: 'web' }), { name: 'web', rules: [{ direction: 'egress' }] });
  const counts = async (who) => [(await groups.list(who)).length, (await groups.list(who, true)).length];
  t.deepEqual(
    [await counts(admin), await counts(caller)],
    [
      [1, 3],
      [2, 2],
    ],
  );
  for (const [remoteCidr, ipVersion] of [
    ['::/0', 6],
    ['10.0.0.0/8', 4],
    [null, 4],
  ]) {
    const given = { groupId: id, portMin: 1, portMax: 2, remoteCidr };
    const rule = await groups.createRule(caller, { ...given, protocol: 'udp' });
    t.like(rule, { ...given, ipVersion, direction: 'ingress', protocol: 17 });
    await groups.deleteRule(caller, rule.id);
  }
  t.is((await groups.get(caller, id)).rules.length, 2);
  for (const network of [await lan(), await lan()]) await plug({ networkId: network.id });
  const held = async () => (await service.ports.ofDevice('vm')).flatMap((port) => port.securityGroupIds);
  for (const name of ['web', id]) await groups.addToDevice(caller, 'vm', name);
  t.deepEqual(await held(), [usual, id, usual, id]);
  await rejects(groups.delete(caller, id), /^SecurityGroupInUse .*by port ID/);
  await groups.removeFromDevice(caller, 'vm', 'web');
  t.deepEqual(await held(), [usual, usual]);
  await rejects(groups.removeFromDevice(caller, 'vm', 'web'), /^SecurityGroupNotFound .*vm is not in/);
  await groups.delete(caller, id);
  await rejects(groups.get(caller, id), /NotFound/);
});

test('a floating IP comes from the named or the default pool, and shows on its port', async (t) => {
  const { lan, outside, route, change, service, rejects } = await startRequests(t);
  const ips = service.floatingIps;
  const network = await lan(undefined, { name: 'private' });
  const [first, second] = [await outside(undefined, { name: 'first' }), await outside()];
  await rejects(ips.create(caller), /^NetworkNotFound .*no default/);
  await rejects(ips.create(caller, 'private'), /^NetworkNotFound .*pool private/);
  await change(second, { is_default: true }, 'admin');
  const [named, usual] = [await ips.create(caller, 'first'), await ips.create(caller)];
  t.deepEqual([named.networkId, usual.networkId], [first.id, second.id]);
  await route(first, [network.subnet]);
  const [port, other] = [await network.addPort(), await network.addPort()];
  await rejects(ips.associate(caller, named.id, port.id, '10.0.0.9'), /no IPv4 address/);
  const used = await ips.associate(caller, named.id, port.id);
  t.deepEqual((await service.ports.get(port.id)).floatingIps, [used]);
  t.deepEqual((await service.ports.get(other.id)).floatingIps, []);
  await ips.delete(caller, usual.id);
  t.deepEqual([await ips.list(caller), await ips.get(caller, named.id)], [[used], used]);
});

test('a host needs the physical networks of a server, and WireGuard for its encrypted overlays', async (t) => {
  const { publish, create, store } = await startRequests(t);
  await publish('full', { wireguard: {} });
  await publish('plain', { wireguard: { isUnable: true } });
  await publish('user', { tunnel: null, physicalNetworks: ['other'] });
  const overlay = await create('network');
  const [wire, other] = await Array.fromAsync(['wire', 'other'], (name) =>
    create('network', provider('flat', name), 'admin'),
  );
  const fitting = async (networks, ...needs) =>
    ['full', 'plain', 'user', 'new']
      .filter(await hostFilter(store.reader(), idsOf(networks), ...needs))
      .join();
  t.is(await fitting([overlay]), 'full,plain,user,new');
  t.is(await fitting([overlay], false, true), 'full,user,new');
  t.is(await fitting([], true), 'full,plain');
  t.is(await fitting([wire], false, true), 'full,plain');
  t.is(await fitting([wire, overlay], false, true), 'full');
  t.is(await fitting([wire, wire, overlay], false, true), 'full');
  t.is(await fitting([wire, wire], false, true), 'full,plain');
  t.is(await fitting([wire, other]), '');
  await publish('full');
  t.is(await fitting([overlay], true, true), 'full,plain');
});
