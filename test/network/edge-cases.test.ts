/** Neutron's defaults and edge values. */
import test from 'ava';
import { updateBodies } from '../../proto/rest/network/bodies.ts';
import { collectionPath } from '../../proto/rest/network.ts';
import { startNetworkApi } from './serve.ts';

const start = async (t, formatLevel?) => {
  const api = await startNetworkApi(t, formatLevel);
  const { call, create } = api;
  const pathOf = (kind, { id }) => `${collectionPath(kind)}/${id}`;
  const external = await create('network', { 'router:external': true }, 'admin');
  await create('subnet', { network_id: external.id, cidr: '192.0.2.0/24' }, 'admin');
  const network = await create('network', {});
  const subnet = await create('subnet', { network_id: network.id, cidr: '10.0.0.0/24' });
  const router = await create('router', { external_gateway_info: { network_id: external.id } });
  await call('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  return {
    ...{ ...api, external, network, subnet, router, port: await create('port', { network_id: network.id }) },
    show: async (kind, resource, token?) =>
      (await call('GET', pathOf(kind, resource), undefined, token)).body[kind],
    update: (kind, resource, fields, token?) =>
      call('PUT', pathOf(kind, resource), { [kind]: fields }, token),
    statusOf: async (kind, fields, token?) =>
      (await call('POST', collectionPath(kind), { [kind]: fields }, token)).status,
  };
};

test('network API: whatever an update accepts reads back', async (t) => {
  const { create, show, update, external, network, subnet, router, port } = await start(t);
  const group = await create('security_group', {});
  const both = [true, false];
  const named = { name: ['ünï "x"', ''], description: ['a\nb', ''] };
  const route = (nexthop) => [
    [
      { destination: '10.9.0.0/16', nexthop },
      { destination: '0.0.0.0/0', nexthop },
    ],
    [],
  ];
  const other = await create('network', {});
  const options = [{ opt_name: 'mtu', opt_value: '1400', ip_version: 4 }];
  const gateway = {
    network_id: external.id,
    enable_snat: false,
    external_fixed_ips: [
      { subnet_id: (await show('network', external, 'admin')).subnets[0], ip_address: '192.0.2.77' },
    ],
  };
  /** In an order in which each value is allowed. */
  const samples = {
    network: [
      other,
      {
        ...named,
        admin_state_up: both,
        shared: both,
        'router:external': [false, true],
        is_default: both,
        port_security_enabled: both,
        'shoal:unmanaged': [false],
        mtu: [68, 1450],
      },
    ],
    subnet: [
      await create('subnet', { network_id: other.id, cidr: '10.1.0.0/24' }),
      {
        ...named,
        allocation_pools: [
          [
            { start: '10.1.0.9', end: '10.1.0.9' },
            { start: '10.1.0.2', end: '10.1.0.3' },
          ],
          [],
        ],
        gateway_ip: ['10.1.0.254', '10.200.0.1', null],
        enable_dhcp: both,
        dns_nameservers: [['9.9.9.9', '1.1.1.1'], []],
        host_routes: route('10.1.0.5'),
        service_types: [[]],
      },
    ],
    subnetpool: [
      await create('subnetpool', { prefixes: ['10.0.0.0/16'] }),
      {
        ...named,
        prefixes: [['10.0.0.0/16', '10.5.0.0/16']],
        max_prefixlen: ['30'],
        default_prefixlen: ['24'],
        min_prefixlen: ['16'],
        default_quota: [5, 0, null],
        is_default: both,
        address_scope_id: [null],
      },
    ],
    port: [
      await create('port', { network_id: network.id }),
      {
        ...named,
        admin_state_up: both,
        mac_address: ['02:00:00:00:00:01'],
        fixed_ips: [['10.0.0.9', '10.0.0.8'].map((ip_address) => ({ subnet_id: subnet.id, ip_address })), []],
        device_id: ['x', ''],
        device_owner: ['x', ''],
        dns_name: ['web', ''],
        security_groups: [[group.id], []],
        allowed_address_pairs: [
          ['10.0.0.7/24', '10.0.0.7', '10.0.0.7/32'].map((ip_address) => ({
            ip_address,
            mac_address: '02:00:00:00:00:02',
          })),
          [],
        ],
        port_security_enabled: both,
        extra_dhcp_opts: [options],
        'binding:host_id': ['elsewhere', ''],
        'binding:vnic_type': ['normal'],
        'binding:profile': [{ rack: 'r7', slots: [1, '2', null] }, { owner: 'lb' }, {}],
      },
    ],
    router: [
      router,
      {
        ...named,
        admin_state_up: both,
        distributed: [true],
        routes: route('10.0.0.5'),
        external_gateway_info: [null, gateway],
      },
    ],
    floatingip: [
      await create('floatingip', { floating_network_id: external.id }),
      {
        port_id: [null, port.id],
        description: named.description,
        fixed_ip_address: [port.fixed_ips[0].ip_address],
      },
    ],
    security_group: [group, { ...named, stateful: [true] }],
    security_group_rule: [{}, {}],
  };
  for (const [kind, { properties }] of Object.entries(updateBodies)) {
    const [resource, attributes] = samples[kind];
    t.deepEqual(
      Object.keys(attributes).sort(),
      Object.keys(properties).sort(),
      `the attributes of a ${kind}`,
    );
    for (const [name, values] of Object.entries(attributes))
      for (const value of values) {
        const before = await show(kind, resource, 'admin');
        const fields = { [name]: value, ...(name === 'fixed_ip_address' && { port_id: port.id }) };
        const { status, body } = await update(kind, resource, fields, 'admin');
        t.is(status, 200, JSON.stringify([fields, body]));
        t.deepEqual(body[kind][name], value, name);
        t.deepEqual(await show(kind, resource, 'admin'), body[kind]);
        t.true(body[kind].revision_number > before.revision_number);
        const derived = ['revision_number', 'updated_at', 'binding:vif_type', 'status', 'router_id'];
        derived.push('shoal:trusted_access');
        const rest = (json) => Object.entries(json).filter(([key]) => ![name, ...derived].includes(key));
        if (name !== 'port_id') t.deepEqual(rest(body[kind]), rest(before), `${name} changes nothing else`);
      }
  }
});

test('subnets: empty pools, the smallest sizes and unusual gateways', async (t) => {
  const { call, create, statusOf, router } = await start(t);
  const subnet = async (fields) =>
    create('subnet', { network_id: (await create('network', {})).id, ...fields });
  const poolsOf = async (fields) =>
    (await subnet(fields)).allocation_pools.map(({ start, end }) => `${start}-${end}`).join();
  t.is(await poolsOf({ cidr: '10.1.0.0/24', allocation_pools: [] }), '10.1.0.2-10.1.0.254');
  t.is(await poolsOf({ cidr: '10.1.0.0/24', gateway_ip: '10.2.0.1' }), '10.1.0.1-10.1.0.254');
  t.is(await poolsOf({ cidr: '10.1.0.0/31', enable_dhcp: false, gateway_ip: null }), '10.1.0.0-10.1.0.1');
  t.is(await poolsOf({ cidr: '10.1.0.7/32', enable_dhcp: false }), '10.1.0.7-10.1.0.7');
  t.is(await poolsOf({ cidr: 'fd00::/126', gateway_ip: 'fe80::1' }), 'fd00::1-fd00::3');
  const { id: network_id } = await create('network', { mtu: 0 });
  for (const fields of [
    { cidr: '10.1.0.0/31' },
    { cidr: 'fd00::/127' },
    { cidr: '64.0.0.0/3' },
    ...['10.1.0.0', '10.1.0.255', '224.0.0.1', '0.0.0.0'].map((gateway_ip) => ({
      cidr: '10.1.0.0/24',
      gateway_ip,
    })),
    { cidr: '10.1.0.0/24', host_routes: [{ destination: '10.9.0.1/16', nexthop: '10.1.0.5' }] },
  ])
    t.is(await statusOf('subnet', { network_id, ...fields }), 400, JSON.stringify(fields));
  const attach = async (fields) =>
    (
      await call('PUT', `/routers/${router.id}/add_router_interface`, {
        subnet_id: (await subnet(fields)).id,
      })
    ).status;
  t.is(await attach({ cidr: 'fd00::/64', gateway_ip: 'fd00::' }), 200);
  t.is(await attach({ cidr: '10.1.0.0/24', gateway_ip: '10.2.0.1' }), 400);
});

test('ports: only an administrator sets a profile, and bad values are refused', async (t) => {
  const { update, show, statusOf, create, call, network, external, router, port } = await start(t);
  const setProfile = async (profile, token?) =>
    (await update('port', port, { 'binding:profile': profile }, token)).status;
  t.deepEqual(
    [
      await setProfile({}),
      await setProfile({ a: 1 }),
      await setProfile({ a: 1 }, 'admin'),
      await setProfile(null),
    ],
    [200, 403, 200, 403],
  );
  t.false('binding:profile' in (await show('port', port)));
  t.deepEqual(
    [
      await setProfile({ a: 'x'.repeat(4_087) }, 'admin'),
      await setProfile({ a: 'x'.repeat(4_088) }, 'admin'),
    ],
    [200, 400],
  );
  await update('port', port, { 'binding:profile': null, 'binding:host_id': 'elsewhere' }, 'admin');
  t.like(await show('port', port, 'admin'), { 'binding:vif_type': 'binding_failed', status: 'DOWN' });
  t.deepEqual((await show('port', port, 'admin'))['binding:profile'], {});

  const network_id = network.id;
  t.is(
    await statusOf('port', {
      network_id,
      security_groups: [...port.security_groups, ...port.security_groups],
    }),
    400,
  );
  t.is(await statusOf('port', { network_id, project_id: 'b' }), 400);
  t.is(await statusOf('port', { network_id, mac_address: 'fa:16:3f:fe:a9:fe' }), 400);
  t.is((await call('PUT', `/routers/${router.id}/add_router_interface`, { port_id: 'port' })).status, 400);
  t.is((await call('GET', `/ports?mac_address=${port.mac_address.toUpperCase()}`)).body.ports.length, 1);

  const foreign = await create('port', { network_id, project_id: 'b' }, 'admin');
  const floating = { floating_network_id: external.id, port_id: foreign.id };
  t.deepEqual(
    [await statusOf('floatingip', floating), await statusOf('floatingip', floating, 'member:c')],
    [400, 404],
  );
  const floatingip = await create('floatingip', { ...floating, port_id: port.id });
  t.is((await update('floatingip', floatingip, { fixed_ip_address: null })).body.floatingip.port_id, port.id);
  t.is((await update('floatingip', floatingip, {})).body.floatingip.port_id, null);
});

test("rules: a group's owner sees and deletes all of its rules, and a new group's rules count", async (t) => {
  const { call, create, show, statusOf } = await start(t);
  const { body } = await call('POST', '/security-groups', {
    security_groups: [{ security_group: { name: 'x' } }, { name: 'y' }],
  });
  t.deepEqual(
    body.security_groups.map(({ name }) => name),
    ['x', 'y'],
  );
  const fields = { security_group_id: body.security_groups[0].id, direction: 'ingress' };
  const rule = await create('security_group_rule', { ...fields, project_id: 'p-admin' }, 'admin');
  const path = `/security-group-rules/${rule.id}`;
  const isListed = async (token) =>
    JSON.stringify((await call('GET', '/security-group-rules', undefined, token)).body).includes(rule.id);
  t.deepEqual([await isListed('member:a'), await isListed('member:b')], [true, false]);
  t.deepEqual(await show('security_group_rule', rule), rule);
  for (const method of ['GET', 'DELETE']) t.is((await call(method, path, undefined, 'member:b')).status, 404);
  t.is((await call('DELETE', path)).status, 204);

  for (const protocol of [41, 43, 44, 58, 59, 60])
    t.is(await statusOf('security_group_rule', { ...fields, protocol }), 400);
  const { used } = (await call('GET', '/quotas/a/details')).body.quota.security_group_rule;
  for (const [room, status] of [
    [1, 409],
    [2, 201],
  ]) {
    await call('PUT', '/quotas/a', { quota: { security_group_rule: used + room } }, 'admin');
    t.is(await statusOf('security_group', {}), status);
  }
});

test("revisions: a change of a part raises its parent's, and If-Match is checked", async (t) => {
  const { call, create, show, update, network, router } = await start(t);
  const raises = async (kind, resource, work) => {
    const before = (await show(kind, resource)).revision_number;
    const { status, body } = await work();
    t.true(status < 300 && (await show(kind, resource)).revision_number > before, String(work));
    return body;
  };
  const subnet = await create('subnet', { network_id: network.id, cidr: '10.1.0.0/24' });
  const act = (action) =>
    call('PUT', `/routers/${router.id}/${action}_router_interface`, { subnet_id: subnet.id });
  const { port_id: id } = await raises('router', router, () => act('add'));
  await raises('router', router, () => update('port', { id }, { fixed_ips: [{ ip_address: '10.1.0.9' }] }));
  await raises('router', router, () => act('remove'));
  await raises('network', network, () => update('subnet', subnet, { name: 'x' }));
  const [group, remote] = [await create('security_group', {}), await create('security_group', {})];
  await create('security_group_rule', {
    security_group_id: group.id,
    direction: 'ingress',
    remote_group_id: remote.id,
  });
  await raises('security_group', group, () => call('DELETE', `/security-groups/${remote.id}`));

  const { revision_number } = await show('router', router);
  const conditions = { 1: 412, x: 400, '': 400, '1, revision_number=2': 400, [revision_number]: 200 };
  for (const [text, status] of Object.entries(conditions))
    t.is(
      (
        await call('PUT', `/routers/${router.id}`, { router: {} }, 'member:a', {
          'if-match': `revision_number=${text}`,
        })
      ).status,
      status,
      text,
    );
});

test('page links lead past the last page and all the way back', async (t) => {
  const { call } = await startNetworkApi(t);
  await call('POST', '/networks', { networks: [{ name: 'a' }, { name: 'b' }] });
  let query = '?limit=1&sort_key=name&sort_dir=asc';
  const seen = [];
  for (const way of ['next', 'next', 'previous', 'previous', 'previous', 'next']) {
    const { networks, networks_links } = (await call('GET', `/networks${query}`)).body;
    seen.push(`${networks.map(({ name }) => name)}:${networks_links.map(({ rel }) => rel)}`);
    query = new URL(networks_links.find(({ rel }) => rel === way).href).search;
  }
  t.deepEqual(seen, [
    'a:next,previous',
    'b:next,previous',
    ':previous',
    'b:next,previous',
    'a:next,previous',
    ':next',
  ]);
});

const podRoutes = (from, count) =>
  Array.from({ length: count }, (_, at) => ({
    destination: `100.${64 + ((from + at) >> 8)}.${(from + at) & 255}.0/24`,
    nexthop: `10.0.0.${2 + ((from + at) % 250)}`,
  }));

test('network API: a router takes 1,000 routes, also from parallel callers, and 30 to one destination', async (t) => {
  const { call, show, update, router } = await start(t);
  const change = (action, routes) =>
    call('PUT', `/routers/${router.id}/${action}_extraroutes`, { router: { routes } });
  const paths = podRoutes(0, 31).map(({ nexthop }) => ({ destination: '10.9.0.0/16', nexthop }));
  t.is((await change('add', [{ destination: '10.9.0.0/16', nexthop: '10.8.0.1' }])).status, 400);
  t.is((await change('add', paths.slice(1))).status, 200);
  t.like(await change('add', paths), { status: 400, body: { NeutronError: { type: 'RoutesExhausted' } } });

  t.is((await update('router', router, { routes: podRoutes(0, 996) })).status, 200);
  const answers = await Promise.all(podRoutes(996, 5).map((route) => change('add', [route])));
  t.deepEqual(answers.map(({ status }) => status).sort(), [200, 200, 200, 200, 400]);
  t.is((await update('router', router, { routes: podRoutes(0, 1001) })).status, 400);
  t.is((await show('router', router)).routes.length, 1000);
  t.deepEqual((await change('remove', podRoutes(1, 1000))).body.router.routes, podRoutes(0, 1));
});

test('network API: the 31st route waits until every host is upgraded', async (t) => {
  const { call, update, router } = await start(t, 7);
  t.is((await update('router', router, { routes: podRoutes(0, 30) })).status, 200);
  t.is((await update('router', router, { routes: podRoutes(0, 31) })).status, 409);
  const body = { router: { routes: podRoutes(30, 1) } };
  t.is((await call('PUT', `/routers/${router.id}/add_extraroutes`, body)).status, 409);
});
