/** Networks: how addresses are given out, IPv6, sharing, and the rules of routers and floating IPs. */
import { admin } from '../../whole/site.ts';
import { network as base } from '../../whole/tenants.ts';
import type { Episode } from './scene.ts';

const range = (start: string, end: string) => ({ start, end });
/** Fields of a port that has these addresses. */
export const at = (...addresses: string[]) => ({
  fixed_ips: addresses.map((ip_address) => ({ ip_address })),
});

/** With one subnet. */
export const addNetwork = async (neutron, cidr: string, more?) => {
  const network = await neutron.make('networks', {});
  const on = { network_id: network.id };
  return { network, on, subnet: await neutron.make('subnets', { ...on, ip_version: 4, cidr, ...more }) };
};

export const addresses: Episode = async ({ api, me }) => {
  const neutron = api(base, me);
  const pools = [range('10.0.0.5', '10.0.0.5'), range('10.0.0.9', '10.0.0.9')];
  const { network, on, subnet } = await addNetwork(neutron, '10.0.0.0/28', {
    gateway_ip: '10.0.0.14',
    allocation_pools: pools,
  });
  await neutron.refuses(
    network,
    {},
    { mtu: 67 },
    { mtu: 9999 },
    { shared: true },
    { 'router:external': true },
  );
  await neutron.refuses('networks', {}, { 'provider:network_type': 'vxlan' }, { project_id: 'f'.repeat(32) });
  await neutron.refuses(
    'subnets',
    { ...on, ip_version: 4, cidr: '10.1.0.0/24' },
    ...['10.0.0.0/16', '10.0.0.8/29', '169.254.0.0/24', '10.1.0.0/31', 'fd00::/64'].map((cidr) => ({ cidr })),
    ...[
      [range('10.1.0.9', '10.1.0.5')],
      [range('10.1.0.9', '10.1.0.255')],
      [range('10.1.0.2', '10.1.0.5'), range('10.1.0.5', '10.1.0.9')],
    ].map((allocation_pools) => ({ allocation_pools })),
    { gateway_ip: '10.1.0.255' },
    { dns_nameservers: ['9.9.9.9', '9.9.9.9'] },
    { ipv6_address_mode: 'slaac' },
  );
  const ports = [await neutron.make('ports', on), await neutron.make('ports', on)];
  await neutron.has(`GET ports?network_id=${network.id}`, { ports: [at('10.0.0.5'), at('10.0.0.9')] });
  await neutron.refuses(
    'ports',
    on,
    {},
    at('10.0.0.15'),
    at('10.0.0.0'),
    at('10.0.1.1'),
    at('10.0.0.2', '10.0.0.2'),
  );
  const { mac_address, fixed_ips } = ports[0];
  await neutron.ok(`DELETE ${ports[0].$url}`);
  const port = await neutron.make('ports', { ...on, mac_address }, { fixed_ips });
  await neutron.change(ports[1], at('10.0.0.2'));
  await neutron.make('ports', on, { fixed_ips: ports[1].fixed_ips });
  await neutron.change(port, { fixed_ips: [{ subnet_id: subnet.id }] }, { fixed_ips });
  await neutron.refuses(
    port,
    {},
    { mac_address: 'fa:16:3e:00:00:01' },
    { device_owner: 'network:router_interface' },
    { device_owner: 'compute:nova' },
    { 'binding:host_id': 'a1' },
    { 'binding:profile': { a: 1 } },
  );
  const option = (opt_name, opt_value) => ({ extra_dhcp_opts: [{ opt_name, opt_value }] });
  await neutron.change(port, option('tftp-server', 'a'));
  await neutron.change(port, option('bootfile-name', 'b'), { extra_dhcp_opts: [{}, {}] });
  await neutron.change(port, option('tftp-server', null), option('bootfile-name', 'b'));
  await neutron.refuses(subnet, { gateway_ip: '10.0.0.9' });
  await neutron.change(subnet, { gateway_ip: null }, { allocation_pools: pools });

  const six = {
    ...on,
    ip_version: 6,
    cidr: 'fd00:1::/64',
    ipv6_address_mode: 'slaac',
    ipv6_ra_mode: 'slaac',
  };
  await neutron.refuses(
    'subnets',
    six,
    { cidr: 'fd00:1::/80' },
    { ipv6_ra_mode: 'dhcpv6-stateful' },
    { enable_dhcp: false },
  );
  const slaac = await neutron.make('subnets', six);
  await neutron.shows(port, { fixed_ips: [...fixed_ips, { subnet_id: slaac.id }] });
  await neutron.refuses(network, { mtu: 1279 });
  await neutron.refuses('ports', { ...on, ...at('fd00:1::9') });
  await neutron.make(
    'ports',
    { ...on, mac_address: 'fa:16:3e:11:22:33', ...at('10.0.0.3') },
    at('10.0.0.3', 'fd00:1::f816:3eff:fe11:2233'),
  );
  await neutron.ok(`DELETE ${slaac.$url}`);
  await neutron.shows(port, { fixed_ips });

  const lengths = { min_prefixlen: '24', default_prefixlen: '25', max_prefixlen: '26' };
  const pool = await neutron.make('subnetpools', {
    name: 'x',
    prefixes: ['10.8.0.0/23'],
    default_quota: 256,
    ...lengths,
  });
  await neutron.refuses(pool, {}, { prefixes: ['10.8.0.0/24'] }, { min_prefixlen: 26 }, { is_default: true });
  const from = { network_id: (await neutron.make('networks', {})).id, ip_version: 4, subnetpool_id: pool.id };
  await neutron.make('subnets', from, { cidr: '10.8.0.0/25' });
  await neutron.refuses('subnets', from, { prefixlen: 27 }, { prefixlen: 24 }, { cidr: '10.9.0.0/25' }, on);
  await neutron.make('subnets', { ...from, prefixlen: 26 }, { prefixlen: undefined, cidr: '10.8.0.128/26' });
};

export const groupRules: Episode = async ({ api, me }) => {
  const neutron = api(base, me);
  const group = await neutron.make('security-groups', { name: 'x' });
  await neutron.refuses('security-groups', { name: 'y' }, { name: 'default' }, { stateful: false });
  const own = (await neutron.ok('GET security-groups?name=default')).json.security_groups[0];
  const rules = ['IPv4', 'IPv6'].flatMap((ethertype) => [
    { ethertype, direction: 'egress', remote_group_id: null },
    { ethertype, direction: 'ingress', remote_group_id: own.id },
  ]);
  await neutron.has(`GET security-group-rules?security_group_id=${own.id}`, { security_group_rules: rules });
  const ports = (port_range_min, port_range_max) => ({ port_range_min, port_range_max });
  const rule = { security_group_id: group.id, direction: 'ingress', protocol: 'tcp', ...ports(80, 81) };
  const remotes = [{ remote_ip_prefix: '10.0.0.0/8' }, { remote_group_id: own.id }];
  await neutron.refuses(
    'security-group-rules',
    rule,
    ports(81, 80),
    ports(0, 1),
    ports(1, 65_536),
    { protocol: null },
    { protocol: 'gre' },
    { protocol: 'icmp', ...ports(256, 0) },
    { protocol: 'ipv6-icmp' },
    { remote_ip_prefix: 'fd00::/8' },
    Object.assign({}, ...remotes),
  );
  for (const more of [
    {},
    ports(80, 80),
    ports(81, 81),
    { protocol: 'udp' },
    { ethertype: 'IPv6' },
    { direction: 'egress' },
    ...remotes,
  ])
    await neutron.make('security-group-rules', { ...rule, ...more });
  await neutron.refuses('security-group-rules', rule, { protocol: '6' }, { remote_ip_prefix: '0.0.0.0/0' });
};

export const sharing: Episode = async ({ api, me, addProject, turn }) => {
  const guest = await addProject();
  const [neutron, other, operator] = [me, guest, admin].map((caller) => api(base, caller));
  const { network, on, subnet } = await addNetwork(neutron, '10.0.0.0/24');
  const router = await other.make('routers', {});
  const policy = {
    object_type: 'network',
    object_id: network.id,
    action: 'access_as_shared',
    target_tenant: guest.project,
  };
  await neutron.refuses('rbac-policies', { ...policy, target_tenant: '*' });
  await operator.change(network, { shared: true });
  const port = await other.make('ports', on);
  const posing = [
    { port_security_enabled: false, security_groups: [] },
    { allowed_address_pairs: [{ ip_address: '10.0.0.9' }] },
    at('10.0.0.99'),
  ];
  await other.refuses('ports', on, ...posing, { mac_address: 'fa:16:3e:00:00:01' });
  await other.refuses(port, {}, ...posing);
  await other.refuses('subnets', { ...on, ip_version: 4, cidr: '10.1.0.0/24' });
  await other.refuses('rbac-policies', policy);
  for (const doc of [network, subnet]) await other.refuses(doc, { name: 'x' });
  for (const body of [{ subnet_id: subnet.id }, { port_id: port.id }])
    await other.no(`PUT ${router.$url}/add_router_interface`, body);
  await other.has(`GET ${(await neutron.make('ports', on)).$url}`, 404);
  await neutron.shows(port, { project_id: guest.project, 'binding:host_id': undefined });
  await operator.refuses(network, { shared: false });
  const shared = await neutron.make('rbac-policies', policy);
  await neutron.refuses('rbac-policies', policy);
  await operator.change(network, { shared: false });
  await other.shows(network, { shared: true, 'provider:network_type': undefined });
  await other.no(`DELETE ${shared.$url}`);
  await other.refuses(router, { external_gateway_info: on });
  await neutron.ok(`DELETE ${port.$url}`);
  await neutron.ok(`DELETE ${shared.$url}`);
  for (const doc of [network, subnet]) await other.has(`GET ${doc.$url}`, 404);

  const outside = await neutron.make('rbac-policies', { ...policy, action: 'access_as_external' });
  await other.refuses('ports', on);
  await api(base, turn.cloud.tenants[0].caller).has(`GET ${network.$url}`, 404);
  const ip = await other.make('floatingips', { floating_network_id: network.id });
  await neutron.no(`DELETE ${outside.$url}`);
  await other.ok(`DELETE ${ip.$url}`);
  await neutron.ok(`DELETE ${outside.$url}`);
  await neutron.shows(network, { 'router:external': false });
};

export const routing: Episode = async ({ api, me, turn }) => {
  const [neutron, operator] = [api(base, me), api(base, admin)];
  const { on, subnet } = await addNetwork(neutron, '10.0.0.0/24');
  const gateway = { network_id: turn.cloud.outsideId };
  const router = await neutron.make('routers', { external_gateway_info: gateway });
  const [add, remove] = ['add', 'remove'].map((verb) => `PUT ${router.$url}/${verb}_router_interface`);
  const leg = await neutron.make('ports', { ...on, ...at('10.0.0.1') });
  const port = await neutron.make('ports', { ...on, ...at('10.0.0.5', '10.0.0.6') });
  await neutron.ok(add, { port_id: leg.id });
  await neutron.shows(leg, { device_id: router.id, port_security_enabled: false, security_groups: [] });
  await neutron.no(add, {
    subnet_id: (await addNetwork(neutron, '10.0.0.0/16', { gateway_ip: '10.0.9.1' })).subnet.id,
  });
  await neutron.no(`PUT ${(await neutron.make('routers', {})).$url}/add_router_interface`, {
    port_id: leg.id,
  });
  await neutron.refuses(leg, {}, { device_id: '' }, { fixed_ips: [] });
  await neutron.refuses(subnet, { gateway_ip: null });
  const via = (nexthop) => ({ routes: [{ destination: '172.16.0.0/24', nexthop }] });
  await neutron.refuses(
    router,
    {},
    via('10.0.0.1'),
    via('10.9.0.1'),
    ...[{ enable_snat: false }, { external_fixed_ips: at('198.18.0.222').fixed_ips }].map((more) => ({
      external_gateway_info: { ...gateway, ...more },
    })),
  );
  await neutron.change(router, via('10.0.0.5'));
  await neutron.change(router, { routes: [] });
  await operator.change(router, { external_gateway_info: { ...gateway, enable_snat: false } });
  await neutron.change(
    router,
    { external_gateway_info: gateway },
    { external_gateway_info: { ...router.external_gateway_info, enable_snat: false } },
  );

  const floating = { floating_network_id: gateway.network_id };
  const to = (fixed_ip_address) => ({ port_id: port.id, fixed_ip_address });
  await neutron.refuses(
    'floatingips',
    floating,
    to(),
    to('10.0.0.7'),
    { floating_ip_address: '198.18.0.222' },
    { floating_network_id: on.network_id },
  );
  const ips = [
    await neutron.make('floatingips', { ...floating, ...to('10.0.0.6') }),
    await neutron.make('floatingips', { ...floating, ...to('10.0.0.5') }),
  ];
  await neutron.refuses(port, at('10.0.0.5'));
  for (const ip of ips) await neutron.change(ip, {}, { port_id: null });
  const [url, otherUrl] = ips.map(({ $url }) => `${$url}/port_forwardings`);
  const ranges = (external_port_range, internal_port_range) => ({ external_port_range, internal_port_range });
  const rule = {
    protocol: 'tcp',
    internal_port_id: port.id,
    internal_ip_address: '10.0.0.6',
    ...ranges('80:81', '90:91'),
  };
  const first = await neutron.make(url, rule);
  await neutron.refuses(
    url,
    rule,
    ranges('81:82', '70:71'),
    ranges('70:71', '89:90'),
    ranges('70:71', '60:62'),
    { protocol: 'icmp' },
  );
  await neutron.refuses(
    otherUrl,
    rule,
    {},
    { internal_ip_address: '10.0.0.7' },
    { internal_port_id: leg.id, internal_ip_address: '10.0.0.1' },
  );
  await neutron.make(url, { ...rule, protocol: 'udp', internal_ip_address: '10.0.0.5' });
  await neutron.change(first, { description: 'x' }, rule);
  await neutron.no(remove, { port_id: leg.id });
  await neutron.change(port, at('10.0.0.5'));
  await neutron.has(`GET ${url}`, { port_forwardings: [{ protocol: 'udp' }] });
  await neutron.ok(`DELETE ${port.$url}`);
  await neutron.ok(remove, { port_id: leg.id });
  await neutron.has(`GET ${leg.$url}`, 404);
};
