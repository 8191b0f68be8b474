/** The resources of the Network API. An admin's listings cover all projects, so each is narrowed to one. */
import { neutron } from '../api.ts';
import { type Named, session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import type { Link } from '../ui/page.ts';
import { href } from '../ui/router.ts';

interface Resource extends Named {
  readonly project_id: string;
  readonly description: string;
  readonly status: string;
}

export interface Network extends Resource {
  readonly shared: boolean;
  readonly 'router:external': boolean;
  readonly is_default?: boolean;
  readonly mtu: number;
  readonly subnets: readonly string[];
}

export interface Subnet extends Resource {
  readonly network_id: string;
  readonly cidr: string;
  readonly gateway_ip: string | null;
  readonly enable_dhcp: boolean;
  readonly dns_nameservers: readonly string[];
}

export interface Port extends Resource {
  readonly network_id: string;
  readonly device_id: string;
  readonly device_owner: string;
  readonly mac_address: string;
  readonly fixed_ips: readonly { readonly ip_address: string; readonly subnet_id: string }[];
  readonly security_groups: readonly string[];
}

export interface Router extends Resource {
  readonly external_gateway_info: { readonly network_id: string } | null;
}

export interface FloatingIp extends Resource {
  readonly floating_ip_address: string;
  readonly floating_network_id: string;
  readonly fixed_ip_address: string | null;
  readonly port_id: string | null;
}

export interface Rule {
  readonly id: string;
  readonly direction: 'ingress' | 'egress';
  readonly ethertype: string;
  readonly protocol: string | null;
  readonly port_range_min: number | null;
  readonly port_range_max: number | null;
  readonly remote_ip_prefix: string | null;
  readonly remote_group_id: string | null;
  readonly description: string;
}

export interface SecurityGroup extends Resource {
  readonly security_group_rules: readonly Rule[];
}

export const networkTabs: readonly Link[] = [
  { label: 'Networks', href: href('networks') },
  { label: 'Routers', href: href('routers') },
  { label: 'Topology', href: href('topology') },
];

const ofProject =
  <Item>(collection: string) =>
  (projectId = session().project.id): Promise<Item[]> =>
    neutron.list(`/${collection}`, collection.replace('-', '_'), { project_id: projectId });

export const listPorts = ofProject<Port>('ports');
export const listRouters = ofProject<Router>('routers');
export const listFloatingIps = ofProject<FloatingIp>('floatingips');
export const listSecurityGroups = ofProject<SecurityGroup>('security-groups');
export const listSubnets = (): Promise<Subnet[]> => neutron.list('/subnets', 'subnets');

export const isExternal = (network: Network): boolean => network['router:external'];

/** The project's own networks, and the shared and external ones. */
export const listNetworks = async (projectId = session().project.id): Promise<Network[]> =>
  (await neutron.list<Network>('/networks', 'networks')).filter(
    (network) => network.project_id === projectId || network.shared || isExternal(network),
  );

/** Can the project's servers join it? */
export const isUsable = (network: Network): boolean =>
  network.subnets.length > 0 &&
  (network.shared || (network.project_id === session().project.id && !isExternal(network)));

export const ipsOf = (port: Port): string[] => port.fixed_ips.map(({ ip_address }) => ip_address);
export const isServerPort = (port: Port): boolean => port.device_owner.startsWith('compute:');
export const isRouterInterface = (port: Port): boolean =>
  port.device_owner.startsWith('network:router_interface');

export const associate = (floatingIpId: string, portId: string | null): Promise<unknown> =>
  neutron.put(`/floatingips/${floatingIpId}`, { floatingip: { port_id: portId } });

export const disassociateAction = (ip: FloatingIp): Action =>
  destructive(
    'Disassociate',
    ip.floating_ip_address,
    'Connections to this address end. The project keeps the address.',
    () => associate(ip.id, null),
    { when: ip.port_id !== null },
  );

export const checkCidr = (text: string): string | false =>
  !/^[\da-f.:]+\/\d{1,3}$/i.test(text) && 'Enter an address range, such as 192.168.1.0/24.';
