/** The Network API's kinds, how they are connected, and the law of their addresses. */
import { network as api } from '../../whole/tenants.ts';
import { differs, idsOf } from '../compare.ts';
import { tagQueries } from '../reads.ts';

export const neutron = (plural: string, more) => ({
  path: `${api}/${plural}`,
  filters: ['name', 'description'],
  queries: () => tagQueries,
  ...more,
});
export const labels = (turn) => ({ name: turn.name(), description: turn.name() });
export const addressIn = ({ cidr }, last: number): string => cidr.replace(/0\/\d+$/, String(last));
export const isIn = (subnet, address: string): boolean =>
  address.startsWith(addressIn(subnet, 0).slice(0, -1));
export const subnetIds = ({ fixed_ips = [] }) => [fixed_ips].flat().map(({ subnet_id }) => subnet_id);
export const isService = ({ device_owner }) => /^network:|Octavia/.test(device_owner);
export const isPlain = (port) => !isService(port);
export const isFree = (port) => port.device_id === '';
export const interfacesOf = (model, router) =>
  model
    .where('port', 'device_id', router.id)
    .filter(({ device_owner }) => device_owner.includes('interface'));
export const routersOn = (model, subnetId) =>
  model.all('router', (router) =>
    interfacesOf(model, router).some((port) => subnetIds(port).includes(subnetId)),
  );
export const defaultGroupOf = (model, project) =>
  model.all('securityGroup').find(({ name, $project }) => name === 'default' && $project === project);

const isGranted = (model, id, project) =>
  model.where('rbacPolicy', 'object_id', id).some(({ target_tenant }) => target_tenant === project);
export const isInner = (network) => !network.$isFixed;
export const hasSubnet = (network) => isInner(network) && network.subnets.length > 0;

const lastOf = (address: string): number => Number(address.split('.')[3]);
const isInPool = ({ allocation_pools }, address: string): boolean =>
  allocation_pools.some(
    ({ start, end }) => lastOf(start) <= lastOf(address) && lastOf(address) <= lastOf(end),
  );

/** What a port starts with, unless its request says otherwise. */
export const newPort = (model, network, project) => ({
  network_id: network.id,
  project_id: project,
  admin_state_up: true,
  allowed_address_pairs: [],
  port_security_enabled: network.port_security_enabled,
  security_groups: network.port_security_enabled ? [defaultGroupOf(model, project).id] : [],
  fixed_ips: (ips) =>
    ips.length === Math.min(1, network.subnets.length) &&
    ips.every((ip) => isInPool(model.get('subnet', ip.subnet_id), ip.ip_address)),
});

export const kinds = {
  network: neutron('networks', {
    derived: { subnets: ({ id }, model) => idsOf(model.where('subnet', 'network_id', id)) },
    isSharedWith: (doc, project, model) => doc.$isFixed || isGranted(model, doc.id, project),
  }),
  subnet: neutron('subnets', {
    max: 3,
    filters: ['name', 'network_id', 'cidr', 'enable_dhcp'],
    refs: { network_id: ['network', 'cascade'], subnetpool_id: ['subnetpool', 'refuse'] },
    isSharedWith: (doc, project, model) => isGranted(model, doc.network_id, project),
  }),
  subnetpool: neutron('subnetpools', { max: 1, weight: 0.5 }),
  port: neutron('ports', {
    max: 6,
    weight: 2,
    filters: ['name', 'network_id', 'device_id', 'device_owner', 'mac_address', 'admin_state_up'],
    queries: ({ fixed_ips: [ip] }) => ({
      ...tagQueries,
      ...(ip && {
        [`fixed_ips=subnet_id%3D${ip.subnet_id}`]: (port) => subnetIds(port).includes(ip.subnet_id),
      }),
    }),
    refs: {
      network_id: ['network', 'refuse', (port) => port.project_id && port.network_id],
      fixed_ips: ['subnet', 'refuse', (port) => port.project_id && subnetIds(port)],
      security_groups: ['securityGroup', 'refuse'],
      device_id: ['router', 'refuse', (port) => port.device_owner?.includes('interface') && port.device_id],
    },
    // Where a port is bound and plugged is for the laws of machines.
    ignored: ['status', 'binding:host_id', 'binding:vif_type', 'dns_name'],
    isImplied: (port) => port.project_id === '',
    normalize: (port) => ({ ...port, $isFixed: port.project_id === '' }),
    drifts: true,
    isSharedWith: (doc, project, model) => model.get('network', doc.network_id)?.$project === project,
  }),
  router: neutron('routers', { weight: 2 }),
  securityGroup: neutron('security-groups', {
    max: 3,
    derived: {
      security_group_rules: ({ id }, model) =>
        model.where('rule', 'security_group_id', id).map(({ id }) => ({ id })),
    },
  }),
  rule: neutron('security-group-rules', {
    max: 14,
    filters: ['security_group_id', 'direction'],
    refs: { security_group_id: ['securityGroup', 'cascade'], remote_group_id: ['securityGroup', 'cascade'] },
  }),
  rbacPolicy: {
    path: `${api}/rbac-policies`,
    max: 1,
    refs: { object_id: ['network', 'cascade'] },
  },
};

export const addGroupRules = (model, group) => {
  for (const ethertype of ['IPv4', 'IPv6'])
    model.add('rule', { security_group_id: group.id, direction: 'egress', ethertype });
};
/** Its port number tells it from all others, also in a ruleset. */
export const newPortNumber = (turn): number => 20_000 + turn.number();

export const isRouting = (model, router, subnetId?) =>
  model.where('floatingip', 'router_id', router.id).some((ip) => {
    const targets = [
      ip.fixed_ip_address,
      ...model.where('forwarding', '$parent', ip.id).map((each) => each.internal_ip_address),
    ];
    return !subnetId || targets.some((address) => address && isIn(model.get('subnet', subnetId), address));
  });

export const isNeeded = (model, { object_id, target_tenant }) =>
  model.where('port', 'network_id', object_id).some(({ $project }) => $project === target_tenant) ||
  model
    .all('member')
    .some(
      ({ $project, subnet_id }) =>
        $project === target_tenant && model.get('subnet', subnet_id)?.network_id === object_id,
    );

export function* addressesAreSound(model) {
  const taken = new Set();
  for (const port of model.all('port'))
    for (const { subnet_id, ip_address } of port.fixed_ips) {
      const subnet = model.get('subnet', subnet_id);
      yield taken.has(subnet_id + ip_address) && `two ports have the address ${ip_address}`;
      yield subnet &&
        subnet.network_id !== port.network_id &&
        `port ${port.id} is in a subnet of another network`;
      yield subnet?.cidr.endsWith('/24') &&
        !isIn(subnet, ip_address) &&
        `${ip_address} is not in ${subnet.cidr}`;
      yield ip_address === subnet?.gateway_ip && isPlain(port) && `port ${port.id} has the gateway's address`;
      taken.add(subnet_id + ip_address);
    }
  const holders = (owner) =>
    model
      .where('port', 'device_owner', owner)
      .map((port) => `${port.device_id} ${port.fixed_ips[0].ip_address}`);
  const gateways = model
    .all('router')
    .flatMap(({ id, external_gateway_info: info }) =>
      info ? `${id} ${info.external_fixed_ips[0].ip_address}` : [],
    );
  yield differs('the list of gateway ports', gateways, holders('network:router_gateway'));
  yield differs(
    "the list of floating IPs' ports",
    model.all('floatingip').map((ip) => `${ip.id} ${ip.floating_ip_address}`),
    holders('network:floatingip'),
  );
}
