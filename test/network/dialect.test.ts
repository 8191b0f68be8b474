/** What all of Neutron's resources have in common: discovery, defaults, filters, tags, bulk requests and quotas. */
import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { serveNetworkApi } from '../../agent/network/api/serve.ts';
import { startApi } from '../fake/http.ts';
import { absent, at, idsOf, ok, startRequests } from './requests.ts';

test('clients discover the version, the core resources and the extensions', async (t) => {
  const { get, url, is, call } = await startRequests(t);
  const links = (path) => [{ rel: 'self', href: `${url}/network/v2.0/${path}` }];
  t.deepEqual(await get('/..'), [{ id: 'v2.0', status: 'CURRENT', links: links('') }]);
  const core = ['network', 'subnet', 'port', 'subnetpool'];
  t.deepEqual(
    await get(''),
    core.map((name) => ({ name, collection: `${name}s`, links: links(`${name}s`) })),
  );
  t.deepEqual(await get('/agents', 'admin'), []);
  for (const { alias, name, updated, links } of await get('/extensions'))
    t.truthy(name && Date.parse(updated) && links.length === 0, alias);
  t.like(await get('/extensions/quotas'), { alias: 'quotas', name: 'Quotas' });
  await is(call('GET', '/extensions/qos'), /^404 ExtensionNotFound Extension qos/);
});

test("new resources have Neutron's defaults, and only an admin sees where they are bound", async (t) => {
  const { lan, create, show, is, call } = await startRequests(t);
  const network = await lan();
  const port = await network.addPort();
  const up = { admin_state_up: true, status: 'ACTIVE', availability_zones: [], availability_zone_hints: [] };
  const common = { name: '', description: '', tags: [], revision_number: 1, tenant_id: 'a' };
  for (const [resource, fields] of [
    [network, { ...up, subnets: [], port_security_enabled: true, 'provider:network_type': undefined }],
    [network.subnet, { enable_dhcp: true, dns_nameservers: [], host_routes: [], ipv6_ra_mode: null }],
    [await create('router'), { ...up, routes: [], external_gateway_info: null, distributed: undefined }],
    [port, { admin_state_up: true, status: 'DOWN', device_id: '', device_owner: '', dns_name: '' }],
    [port, { allowed_address_pairs: [], extra_dhcp_opts: [], 'binding:host_id': undefined }],
    [await show(port, 'admin'), { 'binding:vif_type': 'unbound', 'binding:vif_details': {} }],
  ]) {
    for (const [name, value] of Object.entries({ ...common, ...fields }))
      t.deepEqual(resource[name], value, name);
    t.regex(resource.created_at, /T\d\d:\d\d:\d\dZ$/);
  }
  const titles = {
    routers: 'Router',
    floatingips: 'FloatingIP',
    'rbac-policies': 'RbacPolicy',
    'security-group-rules': 'SecurityGroupRule',
  };
  for (const [path, title] of Object.entries(titles))
    await is(call('GET', `/${path}/${absent}`), new RegExp(`^404 ${title}NotFound`));
});

test('members and admins get the same answer to a filter', async (t) => {
  const { lan, outside, route, create, get, is, call } = await startRequests(t);
  const [network, external, group] = [await lan(), await outside(), await create('security_group')];
  const v6 = await network.addSubnet('fd00::/64');
  const x = await network.addPort({ ...at('10.0.0.5', 'fd00::5'), security_groups: [group.id] });
  const y = await network.addPort(at('10.0.0.50'));
  const finds = async (cases) => {
    for (const [path, ...expected] of cases)
      for (const token of ['member:a', 'admin'])
        t.deepEqual(idsOf(await get(path, token)), idsOf(expected), path);
  };
  await finds([
    ['/ports?fixed_ips=ip_address=10.0.0.5', x],
    ['/ports?fixed_ips=ip_address_substr=0.0.50', y],
    ['/ports?fixed_ips=ip_address=10.0.0.5&fixed_ips=ip_address=10.0.0.50', x, y],
    [`/ports?fixed_ips=ip_address_substr=0.0.5&fixed_ips=subnet_id=${v6.id}`, x],
    [`/ports?security_groups=${group.id}&fields=`, x],
    [`/ports?id=${y.id}&id=${x.id}`, x, y],
    [`/ports?id=${y.id}&marker=${x.id}`, y],
    [`/ports?changed_since=${y.updated_at}`, y],
    [`/networks?subnets=${v6.id}`, network],
    ['/subnets?cidr=FD00::/64&cidr=none&gateway_ip=FD00::1&subnetpool_id=', v6],
    [`/subnets?network_id=${network.id}&network_id=${absent}`, network.subnet, v6],
  ]);
  const router = await route(external, [network.subnet]);
  const ip = await create('floatingip', { floating_network_id: external.id, port_id: x.id });
  const spare = await create('floatingip', { floating_network_id: external.id });
  const given = {
    security_group_id: group.id,
    direction: 'ingress',
    protocol: 'tcp',
    remote_ip_prefix: '10.0.0.7/8',
  };
  const rule = await create('security_group_rule', given);
  t.like(rule, given);
  await finds([
    [`/floatingips?router_id=${router.id}`, ip],
    [`/floatingips?port_id=${x.id}`, ip],
    [`/floatingips?port_id=${x.id}&port_id=`, ip, spare],
    [`/security-group-rules?security_group_id=${group.id}&protocol=TCP&ethertype=ipv4`, rule],
  ]);
  for (const [query, expected] of Object.entries({
    'fixed_ips=my_subnet_id=1': /^400 HTTPBadRequest .*not a filter of fixed_ips/,
    'changed_since=then': /^400 .*got 'then'/,
    'colour=red': /^400 .*invalid attribute for filtering/,
    'sort_key=name': /^400 .*as many values/,
    'sort_key=x&sort_dir=asc': /^400 .*not a valid sort_key/,
    'sort_key=name&sort_dir=up': /^400 .*got 'up'/,
    'sort_key=fixed_ips&sort_dir=asc': /^400 .*Cannot sort by a list/,
    'limit=x': /^400 .*integer of 0 or more/,
    'marker=x': /^404 MarkerNotFound Marker x/,
  }))
    await is(call('GET', `/ports?${query}`), expected);
  t.deepEqual((await call('GET', '/routers?limit=0&fields=id')).body, { routers: [{ id: router.id }] });
});

test('tags are added, checked, replaced and removed', async (t) => {
  const { create, call, is, get } = await startRequests(t);
  const path = `/networks/${(await create('network', { tags: ['x'] })).id}/tags`;
  for (const [method, tag, expected, left, body] of [
    ['PUT', '/y', ok, 'x,y'],
    ['PUT', '/x', ok, 'x,y'],
    ['GET', '/y', ok, 'x,y'],
    ['GET', '/z', /^404 TagNotFound Tag z/, 'x,y'],
    ['DELETE', '/z', /^404/, 'x,y'],
    ['DELETE', '/y', ok, 'x'],
    ['PUT', '', /^400 .*tags/, 'x', {}],
    ['PUT', '', ok, 'p,q', { tags: ['p', 'q'] }],
    ['DELETE', '', ok, ''],
  ]) {
    await is(call(method, path + tag, body), expected);
    t.is((await get(path)).join(), left);
  }
});

test('a body needs its envelope, and may write numbers and booleans as text', async (t) => {
  const { call, is, create, posts } = await startRequests(t);
  await is(call('POST', '/networks', {}), /^400 HTTPBadRequest Unable to find 'network'/);
  for (const networks of [[], {}, Array(201).fill({})])
    await is(call('POST', '/networks', { networks }), /^400 .*1 to 200/);
  await is(call('POST', '/routers', { routers: Array(200).fill({}) }), /^409 OverQuota .*\['router'\].* 10/);
  for (const network of [null, [], { network: {} }])
    await is(call('POST', '/networks', { network }), /^400 .*the network/);
  t.like(await create('network', { name: '1', mtu: '1400', admin_state_up: 0 }), {
    name: '1',
    mtu: 1400,
    admin_state_up: false,
  });
  await posts(
    'network',
    {},
    [' 1400', '1400 ', [1400]].map((mtu) => [{ mtu }, /^400/]),
  );
});

test('a quota below the usage is refused only on request, and changed quotas are listed', async (t) => {
  const { call, is, create, get } = await startRequests(t);
  await create('network');
  const defaults = await get('/quotas/a/default');
  for (const [quota, expected] of [
    [{ network: 0, check_limit: true }, /^400 .*limit 0 is below the 1 in use/],
    [{ network: 1, check_limit: true }, ok],
    [{ network: '-1', check_limit: true }, ok],
    [{ network: 0, check_limit: true, force: true }, ok],
    [{ network: 0 }, ok],
  ])
    await is(call('PUT', '/quotas/a', { quota }, 'admin'), expected);
  t.deepEqual(await get('/quotas', 'admin'), [{ ...defaults, network: 0, project_id: 'a', tenant_id: 'a' }]);
  await is(call('GET', '/quotas/b'), /^403 .*another project/);
  await is(call('DELETE', '/quotas/a', undefined, 'admin'));
  t.deepEqual([await get('/quotas', 'admin'), await get('/quotas/a')], [[], defaults]);
});

test('the journal names each change and its target', async (t) => {
  const { store, lan, outside, route, create } = await startRequests(t);
  const events = [];
  const journal = { append: (event) => events.push(event) };
  const api = await startApi((http) => serveNetworkApi({ store, http, journal, formats: fixedFormats() }));
  t.teardown(api.stop);
  const records = async (action, method, path, body?, detail?) => {
    const headers = { 'x-auth-token': 'admin', 'content-type': 'application/json' };
    const answer = await fetch(`${api.url}/network/v2.0${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    });
    const id = Object.values(JSON.parse((await answer.text()) || '{}'))[0]?.id;
    t.like(events.pop(), { action, target: path.split('/')[2] ?? id, ...(detail && { detail }) });
    return `${path}/${id}`;
  };
  const named = { name: 'blue' };
  const blue = await records('network.create', 'POST', '/networks', { network: named }, named);
  await records('network.update', 'PUT', blue, { network: {} }, named);
  await records('network.update', 'PUT', `${blue}/tags/x`);
  await records('network.delete', 'DELETE', blue, undefined, named);
  const [network, external] = [await lan(), await outside()];
  const router = `/routers/${(await route(external, [])).id}`;
  await records('router.add_interface', 'PUT', `${router}/add_router_interface`, {
    subnet_id: network.subnet.id,
  });
  await records('router.update', 'PUT', `${router}/add_extraroutes`, { router: {} });
  const ip = `/floatingips/${(await create('floatingip', { floating_network_id: external.id })).id}`;
  const port_forwarding = {
    protocol: 'tcp',
    external_port: 1,
    internal_port: 1,
    internal_port_id: (await network.addPort()).id,
  };
  const rule = await records('floatingip.add_port_forwarding', 'POST', `${ip}/port_forwardings`, {
    port_forwarding,
  });
  await records('floatingip.update_port_forwarding', 'PUT', rule, { port_forwarding });
  await records('floatingip.remove_port_forwarding', 'DELETE', rule);
  const rbac_policy = {
    object_type: ' Network',
    object_id: network.id,
    action: 'access_as_shared',
    target_tenant: '*',
  };
  const policy = await records(
    'rbac_policy.create',
    'POST',
    '/rbac-policies',
    { rbac_policy },
    { target: '*' },
  );
  await records('rbac_policy.update', 'PUT', policy, { rbac_policy: { target_tenant: absent } });
  await records('rbac_policy.delete', 'DELETE', policy);
  await records('network_quota.update', 'PUT', '/quotas/a', { quota: {} });
  await records('network_quota.delete', 'DELETE', '/quotas/a');
  await records('auto_allocated_topology.delete', 'DELETE', '/auto-allocated-topology/a');
});
