/** Saved ports and load balancers, restored into a running cluster. */

import test from 'ava';
import { restoreNic, savedPortsOf } from '../../agent/network/restore/restore-ports.ts';
import { isRevivedNote } from '../../proto/copy-result.ts';
import { check, memberAt, serving, startBalancers } from '../balancer/requests.ts';
import { hostId } from '../membership/fake-network.ts';
import { copyInto, draftOf } from './drafts.ts';
import { absent, at, idsOf, ipsOf, slaac, startRequests } from './requests.ts';

const mac_address = '02:00:00:00:00:01';
const allowed_address_pairs = [mac_address, '02:00:00:00:00:02'].map((mac_address) => ({
  ip_address: '10.0.0.99',
  mac_address,
}));

test('a port keeps its settings, and gets other addresses only where its own are taken', async (t) => {
  const net = await startRequests(t);
  const { addPort, addSubnet } = await net.lan();
  await addSubnet('fd00::/64', slaac);
  const extra_dhcp_opts = [{ opt_name: 'mtu', opt_value: '1400', ip_version: 4 }];
  const settings = { name: 'x', description: 'y', tags: ['z'], admin_state_up: false, extra_dhcp_opts };
  const port = await addPort({
    ...settings,
    ...at('10.0.0.7', '10.0.0.8', '10.0.0.1'),
    mac_address,
    allowed_address_pairs,
  });
  const bare = await addPort({ ...at(), port_security_enabled: false });
  const { run, revived } = copyInto(net, await draftOf(net), 'a');
  for (const each of [port, bare]) await net.is(net.remove(each));
  await addPort({ ...at('10.0.0.7'), mac_address });
  const lines = await run();
  const [, copy, bareCopy] = await net.get('/ports');
  t.deepEqual(lines, [
    'restored port x',
    `- The MAC address ${mac_address} is not free. It has ${copy.mac_address} now.`,
    ...['10.0.0.7', '10.0.0.1', 'fd00::ff:fe00:1'].map(
      (ip) => `- The address ${ip} is not free. It has ${ipsOf(copy).join(', ')} now.`,
    ),
    'restored port',
  ]);
  t.like(copy, {
    ...settings,
    ...at('10.0.0.2', '10.0.0.8', '10.0.0.3'),
    security_groups: port.security_groups,
  });
  t.like(copy.allowed_address_pairs, [{ mac_address: copy.mac_address }, allowed_address_pairs[1]]);
  t.deepEqual([bareCopy.fixed_ips, bareCopy.port_security_enabled], [[], false]);
  t.regex(revived.join(), /its port has no port security/);
});

for (const isAdmin of [false, true])
  test(`${isAdmin ? 'an admin' : 'no member'} restores a port that could pose as another on a shared network`, async (t) => {
    const net = await startRequests(t);
    const { addPort } = await net.lan(undefined, { shared: true }, 'admin');
    const security_groups = [(await net.create('security_group', {}, 'admin')).id];
    const settings = [{ port_security_enabled: false }, { allowed_address_pairs }, { security_groups }];
    const saved = await Array.fromAsync(settings, (each) => addPort({ project_id: 'a', ...each }));
    const { run } = copyInto(net, await draftOf(net), 'a', { isAdmin });
    for (const each of saved) await net.is(net.remove(each));
    const note =
      "- Access: Its port on another project's network has port security, and no allowed address pairs.";
    const item = isAdmin ? ['restored port'] : ['restored port', note];
    t.deepEqual(await run(), [
      ...item,
      ...item,
      'restored port',
      "- Security group ID is not the project's, and is left out.",
    ]);
    const [open, paired] = await net.get('/ports');
    t.deepEqual(
      [open.port_security_enabled, paired.allowed_address_pairs],
      [!isAdmin, isAdmin ? allowed_address_pairs : []],
    );
  });

test("a server's NICs keep their order, and bring the network and the groups that they need", async (t) => {
  const net = await startRequests(t);
  const { id: networkId, addPort } = await net.lan();
  const [x, y, z] = idsOf(
    await Array.fromAsync(['vm', 'vm', 'vm', 'other'], (deviceId) => net.plug({ networkId }, { deviceId })),
  );
  const { security_groups: securityGroupIds } = await addPort({ device_id: 'vm' });
  const { work, idOf } = copyInto(net, await draftOf(net), 'b');
  const nic = { networkId, securityGroupIds };
  t.deepEqual(idsOf(savedPortsOf(work, { id: 'vm', bootPortIds: [z, y] }, [nic])), [z, y, x]);
  t.deepEqual(savedPortsOf(work, { id: 'deleted' }, [nic]), [nic]);
  const notes = [];
  const within = async (quota) => {
    await net.is(net.call('PUT', '/quotas/b', { quota }, 'admin'));
    return restoreNic(work, nic, absent, notes);
  };
  await net.rejects(within({ network: 0, security_group: 0 }), /needs network ID,/);
  await net.rejects(within({ network: 1 }), /needs security group default,/);
  t.like(await within({ security_group: 1 }), { portId: absent, networkId: idOf({ id: networkId }) });
  const port = await net.service.ports.get(absent);
  t.like(port, { name: '', description: '', adminStateUp: true, deleteOnRelease: true, portSecurity: true });
  t.like(port, { fixedIps: [{ address: '10.0.0.2' }], securityGroups: [{ projectId: 'b' }] });
  t.deepEqual([port.tags, port.dhcpOptions, port.addressPairs], [[], [], []]);
  t.deepEqual(notes, ['Access: As in the backup, its port has: the security group default.']);
  t.is(await restoreNic(work, { ...nic, networkId: absent }, absent, notes), undefined);
  t.regex(notes.join(), /gone or no longer shared/);
});

test('floating IPs and forwardings point at a restored NIC again, unless they are in use or gone', async (t) => {
  const net = await startRequests(t);
  const { create, change, show, is, remove, service } = net;
  const [network, external] = [await net.lan(), await net.outside()];
  await net.route(external, [network.subnet]);
  const [direct, behind] = [
    await network.addPort(at('10.0.0.5', '10.0.0.6')),
    await network.addPort(at('10.0.0.7', '10.0.0.8')),
  ];
  const target = { port_id: direct.id, fixed_ip_address: '10.0.0.6' };
  const [ip, forwarder] = await Array.fromAsync([target, {}], (each) =>
    create('floatingip', { floating_network_id: external.id, ...each }),
  );
  const path = `/floatingips/${forwarder.id}/port_forwardings`;
  const rules = [
    ['tcp', 1],
    ['udp', 1],
    ['tcp', 2],
  ].map(([protocol, port]) => ({
    protocol,
    external_port: port,
    internal_port: port,
    internal_ip_address: '10.0.0.8',
  }));
  for (const rule of rules)
    await is(net.call('POST', path, { port_forwarding: { ...rule, internal_port_id: behind.id } }));
  const saved = [await service.ports.get(direct.id), await service.ports.get(behind.id)];
  const { work } = copyInto(net, await draftOf(net), 'a');
  const copies = saved.map(() => net.known('port', crypto.randomUUID()));
  const restore = async () => {
    const notes = [];
    for (const [index, port] of saved.entries()) await restoreNic(work, port, copies[index].id, notes);
    return notes;
  };
  t.deepEqual(await restore(), [], 'the originals are free');
  for (const each of saved) await is(remove(each));
  const notes = await restore();
  t.true(notes.every(isRevivedNote));
  t.regex(notes.join(), /floating IP 192.0.2.3 points to it.*tcp ports 1:1 of 192.0.2.4 are forwarded/);
  t.like(await show(ip), { ...target, port_id: copies[0].id });
  t.like(await net.get(path), rules);
  await is(remove(copies[1]));
  await change(ip, { port_id: (await network.addPort()).id });
  await change(forwarder, { ...target, port_id: copies[0].id });
  t.regex(
    (await restore()).join(),
    /192.0.2.3 does not point to it. It is in use.*tcp ports 1:1 .* associated/,
  );
  await change(ip, { port_id: null });
  t.regex((await restore()).join(), /already has the floating IP 192.0.2.4/);
  for (const each of [ip, forwarder]) await is(remove(each));
  t.regex((await restore()).join(), /no longer has it.*no longer has that floating IP/);
});

test('a load balancer comes back whole, without the members on subnets that the project cannot use', async (t) => {
  const net = await startBalancers(t);
  const { network, balancer, get, is, call } = net;
  const [shared, gone] = await Array.fromAsync(['10.1.0.0/24', '10.2.0.0/24'], (cidr) =>
    net.lan(cidr, { shared: true }, 'admin'),
  );
  const members = [network, shared, gone].map(({ subnet }, n) =>
    memberAt(`10.${n}.0.9`, { subnet_id: subnet.id, tags: ['x'] }),
  );
  const made = await balancer({
    name: 'shop',
    ...serving([memberAt('10.0.0.8'), ...members], 'HTTP', { healthmonitor: check }),
  });
  const external = await net.outside();
  await net.route(external, [network.subnet]);
  const ip = await net.create('floatingip', { floating_network_id: external.id, port_id: made.vip_port_id });
  const given = {
    vip_port_id: (await network.addPort(at('10.0.0.5', '10.0.0.6'))).id,
    vip_address: '10.0.0.6',
  };
  const adopter = await balancer({ ...given, ...serving([], 'TCP', { healthmonitor: check }) });
  const draft = await draftOf(net);
  for (const { id } of [made, adopter]) await is(call('DELETE', `/lbaas/loadbalancers/${id}?cascade=true`));
  await is(net.remove(gone, 'admin'));
  await network.addPort(at(made.vip_address));
  t.deepEqual(await copyInto(net, draft, 'a').run(), [
    'restored load balancer shop',
    '- Subnet ID is gone, so the members on it are left out.',
    '- The address 10.0.0.2 is not free. It has 10.0.0.3 now.',
    'restored load balancer',
  ]);
  t.like(await get('/lbaas/loadbalancers'), [
    { vip_port_id: (await net.show(ip)).port_id, provisioning_status: 'PENDING_CREATE' },
    given,
  ]);
  const pools = await get('/lbaas/pools');
  t.deepEqual(
    pools.map((pool) => pool.healthmonitor_id && pool.listeners.length),
    [1, 1],
  );
  const path = `/lbaas/pools/${pools[0].id}/members`;
  t.like(await get(path), [{ subnet_id: null }, members[0], members[1], undefined]);
  for (const [id, member] of [
    ['a', 3],
    ['b', 2],
  ])
    await is(call('PUT', `/lbaas/quotas/${id}`, { quota: { member } }, 'admin'));
  await is(call('POST', path, { member: memberAt('10.0.0.20') }), /^403/);
  t.regex((await copyInto(net, draft, 'b').run()).join(), /failed load balancer shop,.*member/);
  draft.take('network.port');
  t.regex((await copyInto(net, draft, 'a').run()).join(), /^omitted load balancer shop,- Its port is not in/);
});

test("a member's port on an unmanaged LAN comes back as it was, or with an address if the LAN has changed", async (t) => {
  const net = await startRequests(t);
  await net.service.topology.publishHost({ hostId: hostId(0), physicalNetworks: ['lan'] });
  const flat = { 'provider:network_type': 'flat', 'provider:physical_network': 'lan' };
  const network = await net.create('network', { ...flat, shared: true, 'shoal:unmanaged': true }, 'admin');
  await net.create('subnet', { network_id: network.id, cidr: '192.0.2.0/24' }, 'admin');
  await net.create('port', { network_id: network.id, project_id: 'a' }, 'admin');
  const draft = await draftOf(net);
  const restored = async () => {
    await net.is(net.remove(net.known('port', (await net.get('/ports'))[0].id)));
    await copyInto(net, draft, 'a').run();
    const [port] = await net.get('/ports');
    return [ipsOf(port).length, port.port_security_enabled];
  };
  t.deepEqual(await restored(), [0, false]);
  await net.call('PUT', `/networks/${network.id}`, { network: { 'shoal:unmanaged': false } }, 'admin');
  t.deepEqual(await restored(), [1, true]);
});
