/** A project's saved networks, routers and groups, restored into a running cluster. */
import test from 'ava';
import { sealRecords } from '../../agent/network/restore/seal-records.ts';
import { copyInto, draftOf } from './drafts.ts';
import { brokenInvariants } from './invariants.ts';
import { absent, at, idsOf, ipsOf, provider, startRequests } from './requests.ts';

const routes = [{ destination: '10.9.0.0/16', nexthop: '10.0.0.9' }];
const madePrivate = '- Access: It was a shared, external or provider network, and is a private one now.';

test('only an admin at home restores what only an admin can set on a network', async (t) => {
  const net = await startRequests(t);
  const { create, publish, get, is, remove } = net;
  await publish('h1', { supportsVlan: true });
  const settings = [
    { shared: true },
    { 'router:external': true },
    { ...provider('vlan', 'wire', 7), mtu: 1500 },
    {},
  ];
  const saved = await Array.fromAsync(settings, (each, at) =>
    create('network', { project_id: 'a', is_default: at === 1, ...each }, 'admin'),
  );
  const pool = await create('subnetpool', { prefixes: ['10.0.0.0/8'] });
  await create('subnet', { network_id: saved[3].id, subnetpool_id: pool.id });
  const policy = {
    object_type: 'network',
    object_id: saved[3].id,
    action: 'access_as_shared',
    target_tenant: absent,
  };
  await is(net.call('POST', '/rbac-policies', { rbac_policy: policy }, 'admin'));
  const draft = await draftOf(net);
  for (const each of saved) await is(remove(each));
  const [network, noDefault, noPool] = [
    'restored network',
    '- It is no longer the default external network.',
    '- Subnet 10.0.0.0/8 is no longer in a subnet pool.',
  ];
  t.deepEqual(await copyInto(net, draft, 'b', { isAdmin: true }).run(), [
    ...[network, madePrivate],
    ...[network, madePrivate, noDefault],
    ...[network, madePrivate, '- Its MTU was 1500, and is 1450 now.'],
    ...[network, '- Access: RBAC policies that shared it with single projects are left out: 1.', noPool],
    ...['omitted subnet pool', '- Subnet pools are not restored.'],
  ]);
  const plain = {
    shared: false,
    'router:external': false,
    is_default: false,
    'provider:network_type': 'vxlan',
    mtu: 1450,
    revision_number: 1,
  };
  t.like(await get('/networks', 'admin'), Array(4).fill(plain));
  t.deepEqual(await copyInto(net, draft, 'a', { isAdmin: true }).run(), [
    network,
    network,
    noDefault,
    network,
    network,
    noPool,
  ]);
  t.like(
    await get('/networks?project_id=a', 'admin'),
    settings.slice(0, 3).map((each) => ({ ...plain, ...each })),
  );
  const trusted = (await get('/networks', `member:${absent}`)).map((each) => each['shoal:trusted_access']);
  t.is(trusted.join(), 'access_as_shared,access_as_shared,access_as_external');
});

test('a router comes back with its addresses, routes and floating IPs, or says what differs', async (t) => {
  const net = await startRequests(t);
  const { lan, outside, route, change, create, get } = net;
  const [network, external] = [await lan(), await outside(undefined, { name: 'public' })];
  const router = await route(null, [network.subnet]);
  const gateway = {
    network_id: external.id,
    enable_snat: false,
    external_fixed_ips: [{ ip_address: '192.0.2.9' }],
  };
  await change(router, { routes, external_gateway_info: gateway }, 'admin');
  await create('floatingip', { floating_network_id: external.id, port_id: (await get('/ports'))[0].id });
  const draft = await draftOf(net);
  const copy = copyInto(net, draft, 'b');
  const made = ['restored network', 'restored router'];
  t.deepEqual(await copy.run(), [
    ...made,
    '- It uses SNAT, which only an admin can turn off.',
    '- The address 192.0.2.9 is not free. It has 192.0.2.3 now.',
    ...['restored floating IP 192.0.2.2', '- The address is not free. It is 192.0.2.4 now.'],
  ]);
  t.like(await get('/routers', 'member:b'), [{ routes, external_gateway_info: { enable_snat: true } }]);
  t.like(await get('/floatingips', 'member:b'), [
    { router_id: copy.idOf(router), fixed_ip_address: '10.0.0.1' },
  ]);
  t.deepEqual(await copy.run(), []);
  t.deepEqual(await brokenInvariants(net.store.reader()), []);

  const site = await startRequests(t);
  await site.outside();
  await site.lan(undefined, { name: 'public', shared: true }, 'admin');
  const { id } = await site.outside(undefined, { name: 'public' });
  t.deepEqual(await copyInto(site, draft, 'a', { isAdmin: true }).run(), [
    ...made,
    'restored floating IP 192.0.2.2',
  ]);
  t.like(await site.get('/routers'), [{ external_gateway_info: { ...gateway, network_id: id } }]);
  await site.outside(undefined, { name: 'public' });
  t.deepEqual(await copyInto(site, draft, 'b').run(), [
    ...made,
    '- Its external network is gone, so it has no gateway.',
    ...['omitted floating IP 192.0.2.2', '- Its external network is gone.'],
  ]);
});

test('an interface comes back with its network or its router, but not if only it was removed', async (t) => {
  const net = await startRequests(t);
  const { lan, route, change, is, unlink, remove, get } = net;
  const [emptied, kept, deleted] = [await lan(), await lan('10.1.0.0/24'), await lan('10.2.0.0/24')];
  const foreign = await lan('10.3.0.0/24', {}, 'member:b');
  const subnets = [emptied, kept, deleted, foreign].map(({ subnet }) => subnet);
  const router = await route(null, []);
  for (const { id } of subnets) await is(net.link(router, { subnet_id: id }, 'admin'));
  await change(router, { routes });
  const { run, idOf } = copyInto(net, await draftOf(net), 'a');
  await change(router, { routes: [] });
  for (const { id } of subnets) await is(unlink(router, { subnet_id: id }));
  for (const each of [emptied.subnet, deleted]) await is(remove(each));
  const lost = ['exists network', '- Its deleted subnet 10.0.0.0/24 is not restored.'];
  t.deepEqual(await run(), [
    ...lost,
    'restored network',
    'exists router',
    '- It has its interface 10.2.0.1 again.',
  ]);
  t.deepEqual(await run(), lost);
  await is(unlink(router, { subnet_id: idOf(deleted.subnet) }));
  await is(remove(router));
  t.deepEqual(await run(), [
    ...lost,
    'restored router',
    '- Its interface 10.0.0.1 is left out. The project has no such subnet.',
    '- Its interface 10.3.0.1 is left out. The project has no such subnet.',
    "- Its static routes are left out. The next hop 10.0.0.9 must be another address on one of the router's subnets.",
  ]);
  t.deepEqual((await get('/ports')).flatMap(ipsOf), ['10.1.0.1', '10.2.0.1']);
  t.deepEqual((await get('/routers'))[0].routes, []);
});

test("groups that name each other come back together, and a changed default group beside the project's", async (t) => {
  const net = await startRequests(t);
  const { create, get } = net;
  const [usual] = await get('/security-groups');
  const [web, db] = await Array.fromAsync(['web', 'db'], (name) => create('security_group', { name }));
  const admit = (group, remote?) =>
    create(
      'security_group_rule',
      { security_group_id: group.id, direction: 'ingress', remote_group_id: remote?.id },
      'admin',
    );
  const [[ofB], [ofC]] = await Array.fromAsync('bc', (id) => get('/security-groups', `member:${id}`));
  for (const remote of [web, usual, ofC]) await admit(db, remote);
  await admit(web, db);
  const { run, idOf } = copyInto(net, await draftOf(net), 'b');
  t.deepEqual(await run(), [
    'restored security group db',
    "- Access: Its rules that name another project's group are left out.",
    'restored security group web',
  ]);
  const remotes = async (group) =>
    (await get(`/security-group-rules?security_group_id=${idOf(group)}`, 'member:b'))
      .flatMap((rule) => rule.remote_group_id ?? [])
      .sort();
  t.deepEqual([await remotes(web), await remotes(db)], [[idOf(db)], [idOf(web), ofB.id].sort()]);
  await admit(usual);
  const draft = await draftOf(net);
  t.is(
    (await copyInto(net, draft, 'c').run())[1],
    '- The project has another default group, so it is named default-restored.',
  );
  const fresh = copyInto(net, draft, 'd');
  await fresh.run();
  t.deepEqual(idsOf(await get('/security-groups?name=default', 'member:d')), [fresh.idOf(usual)]);
});

for (const isWhole of [true, false])
  test(`a sealed copy ${isWhole ? 'with' : 'without'} gateways has its own stand-ins for the networks that it uses`, async (t) => {
    const net = await startRequests(t);
    const { lan, outside, route, create, get, service } = net;
    const [own, external] = [await lan(), await outside(undefined, { shared: true })];
    const [backEnd] = [
      await lan('10.1.0.0/24', {}, 'admin'),
      await outside('10.2.0.0/24'),
      await lan('10.3.0.0/24'),
    ];
    await route(external, [own.subnet]);
    await external.addPort({ project_id: 'a', ...at('192.0.2.1'), security_groups: [] });
    await create('floatingip', { floating_network_id: external.id });
    const draft = await draftOf(
      net,
      (row, kind) => kind.kind !== 'port' || row.projectId || kind.isPublic(row),
    );
    sealRecords(draft, {
      projectId: 'a',
      memberSubnetIds: [backEnd.subnet.id],
      hasGateways: isWhole,
      marksStandIns: isWhole,
    });
    const { run, idOf } = copyInto(net, draft, 'b', { isSealed: true });
    const network = 'restored network';
    t.deepEqual(await run(), [
      network,
      network,
      madePrivate,
      network,
      madePrivate,
      network,
      'restored router',
      'restored port',
    ]);
    t.is((await get('/subnets?project_id=b', 'admin')).length, 4);
    const standIns = (await service.networks({ projectId: 'b' })).filter(({ isStandIn }) => isStandIn);
    t.deepEqual(idsOf(standIns), isWhole ? [idOf(external)] : []);
    const addresses = async (token) =>
      (await get('/ports', token)).map((port) => [port.mac_address, ipsOf(port)]);
    t.deepEqual(await addresses('member:b'), await addresses('member:a'));
    const [router] = await get('/routers', 'member:b');
    t.is(router.external_gateway_info?.network_id, isWhole ? external.id : undefined);
    const join = (body) => net.link(net.known('router', router.id), body, 'member:b');
    await net.is(join({ port_id: (await get('/ports?device_id=', 'member:b'))[0].id }));
    await net.is(join({ subnet_id: (await lan('192.0.2.0/25', {}, 'member:b')).subnet.id }), /they overlap/);
  });

test("a port forwarding is reported as left out only if its port is another project's", async (t) => {
  const net = await startRequests(t);
  const [network, external] = [await net.lan(), await net.outside()];
  await net.route(external, [network.subnet]);
  const port = await network.addPort(at('10.0.0.7'));
  const ip = await net.create('floatingip', { floating_network_id: external.id });
  const port_forwarding = { protocol: 'tcp', external_port: 1, internal_port: 1, internal_port_id: port.id };
  await net.is(net.call('POST', `/floatingips/${ip.id}/port_forwardings`, { port_forwarding }));
  const draft = await draftOf(net);
  const notesIn = async (projectId) => (await copyInto(net, draft, projectId).run()).join();
  t.notRegex(await notesIn('b'), /left out/);
  for (const { row } of draft.list('network.floatingip')) row.forwarding.rules[0].portProjectId = 'other';
  t.regex(await notesIn('c'), /10.0.0.7, a port of another project, is left out/);
});
