/** What each host's data plane was told of the networks, and what it made of that for the kernel. */
import { differs, idsOf } from '../compare.ts';
import { kernelMatches, protocolNumbers } from './kernel.ts';
import { interfacesOf } from './network-model.ts';
import { hostField, portsOf } from './server-states.ts';

const remembered = new WeakMap();
const once = (key, make) => remembered.get(key) ?? remembered.set(key, make()).get(key);

const portSpec = (port) => ({
  macAddress: port.mac_address,
  fixedIps: port.fixed_ips.map((ip) => ({ subnetId: ip.subnet_id, address: ip.ip_address })),
  adminStateUp: port.admin_state_up,
  portSecurity: port.port_security_enabled,
  securityGroupIds: port.security_groups,
  addressPairs: port.allowed_address_pairs.map((pair) => ({
    address: pair.ip_address,
    macAddress: pair.mac_address,
  })),
  dhcpOptions: port.extra_dhcp_opts.map((option) => ({ value: option.opt_value })),
});

const networkSpec = (model, { id, mtu, admin_state_up }) => ({
  mtu,
  adminStateUp: admin_state_up,
  subnets: model.where('subnet', 'network_id', id).map((subnet) => ({
    cidr: subnet.cidr,
    gatewayIp: subnet.gateway_ip,
    enableDhcp: subnet.enable_dhcp,
    dnsNameservers: subnet.dns_nameservers,
    hostRoutes: subnet.host_routes,
  })),
});

const routerSpec = (model, router) => {
  const ips = model.where('floatingip', 'router_id', router.id);
  const forwarded = (ip) =>
    model.where('forwarding', '$parent', ip.id).map((each) => ({
      protocol: each.protocol,
      external: { first: each.external_port },
      internal: { first: each.internal_port },
      fixedAddress: each.internal_ip_address,
    }));
  return {
    id: router.id,
    adminStateUp: router.admin_state_up,
    routes: router.routes,
    interfaces: interfacesOf(model, router).map(({ id }) => ({ id })),
    gateway: router.external_gateway_info && { enableSnat: router.external_gateway_info.enable_snat },
    floatingIps: ips.flatMap((ip) =>
      ip.port_id
        ? { address: ip.floating_ip_address, portId: ip.port_id, fixedAddress: ip.fixed_ip_address }
        : [],
    ),
    forwardedIps: ips.flatMap((ip) =>
      ip.port_id ? [] : { address: ip.floating_ip_address, rules: forwarded(ip) },
    ),
  };
};

const ruleSpec = (rule) => ({
  direction: rule.direction,
  ipVersion: Number(rule.ethertype.at(-1)),
  protocol: protocolNumbers[rule.protocol] ?? null,
  portMin: rule.port_range_min,
  portMax: rule.port_range_max,
  remoteCidr: rule.remote_ip_prefix,
  remoteGroupId: rule.remote_group_id,
});

const addressesIn = (model, group) =>
  model
    .all('port', (port) => port.security_groups.includes(group))
    .flatMap((port) => [...port.fixed_ips, ...port.allowed_address_pairs].map((each) => each.ip_address));

function* portMatches(model, port, topology) {
  const network = model.get('network', port.network_id);
  const told = topology?.networks.find(({ id }) => id === network.id);
  yield differs(`the data plane's network ${network.id}`, networkSpec(model, network), told);
  yield differs(
    `the data plane's port ${port.id}`,
    portSpec(port),
    told?.ports.find(({ id }) => id === port.id),
  );
  if (!told) return;
  const routers = model.all('router', (router) =>
    interfacesOf(model, router).some((each) => each.network_id === network.id),
  );
  yield differs(
    `the routers of network ${network.id}`,
    routers.map((router) => routerSpec(model, router)),
    topology.routers.filter(({ id }) => idsOf(routers).includes(id) || !model.get('router', id)),
  );
  const rules = port.security_groups.flatMap((id) => model.where('rule', 'security_group_id', id));
  for (const id of port.security_groups)
    yield differs(
      `the data plane's rules of ${id}`,
      model.where('rule', 'security_group_id', id).map(ruleSpec),
      topology.rules[id],
    );
  for (const { remote_group_id: id } of rules)
    yield id &&
      differs(
        `the addresses of group ${id}`,
        [...new Set(addressesIn(model, id))],
        [...new Set(topology.groupAddresses[id]?.map((each) => each.replace('/32', '')))],
      );
}

export function* dataPlaneMatches(model, { cloud }) {
  const numbers = new Set([
    ...model.all('rule').map((rule) => rule.port_range_min),
    ...model.all('forwarding').map((each) => each.external_port),
    ...model.all('listener').map((each) => each.protocol_port),
  ]);
  for (const box of cloud.site.boxes.filter(({ isOn }) => isOn)) {
    const [file, { plan }] = [box.files.get('/data/network.json'), box.node.shared.get('kernel')];
    const { plugs = {}, topologies = {} } = file ? once(file, () => JSON.parse(file)) : {};
    const kernelText = plan ? once(plan, () => JSON.stringify(plan.namespaces)) : '';
    for (const server of model.where('server', hostField, box.name))
      for (const port of server.status === 'ACTIVE' ? portsOf(model, server) : []) {
        yield !plugs[port.id] && `port ${port.id} is not plugged on ${box.name}`;
        yield* portMatches(model, port, topologies[port.network_id]);
        yield* kernelMatches(model, box, port);
      }
    for (const id of Object.keys(plugs))
      yield !model.get('port', id)?.device_id && `${box.name} keeps the free port ${id} plugged`;
    for (const ip of model.where('floatingip', 'router_id', null))
      yield kernelText.includes(`${ip.floating_ip_address} : `) &&
        `${box.name} still translates ${ip.floating_ip_address}`;
    for (const [, number] of kernelText.matchAll(/dport (2\d{4})\b/g))
      yield !numbers.has(Number(number)) && `the kernel of ${box.name} still has a rule for port ${number}`;
  }
}
