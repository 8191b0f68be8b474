/** The resources of the Network API. An admin's listings cover all projects, so each is narrowed to one. */

import { isBridgeOnly, isTrusted, usableNetworks } from '../../../../proto/client/network.ts';
import type {
  FloatingIp,
  Network,
  Port,
  Router,
  Rule,
  SecurityGroup,
  Subnet,
} from '../../../../proto/rest/network/answers.ts';
import type { RbacAction } from '../../../../proto/rest/network/rbac.ts';
import { cloud, neutron } from '../api.ts';
import { href } from '../router.ts';
import { session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { type Option, optionsOf } from '../ui/field.ts';
import type { Link } from '../ui/page.ts';

export type { FloatingIp, Network, Port, Router, Rule, SecurityGroup, Subnet };

export const networkTabs: readonly Link[] = [
  { label: 'Networks', href: href('networks') },
  { label: 'Routers', href: href('routers') },
  { label: 'Topology', href: href('topology') },
];

const ofProject = (project_id = session().project.id) => ({ query: { project_id } });

export const listPorts = (): Promise<Port[]> => neutron.list('GET /ports', ofProject());
export const listRouters = (): Promise<Router[]> => neutron.list('GET /routers', ofProject());
export const listFloatingIps = (projectId?: string): Promise<FloatingIp[]> =>
  neutron.list('GET /floatingips', ofProject(projectId));
export const listSecurityGroups = (projectId?: string): Promise<SecurityGroup[]> =>
  neutron.list('GET /security-groups', ofProject(projectId));
export const listSubnets = (): Promise<Subnet[]> => neutron.list('GET /subnets');

export const isExternal = (network: Network): boolean => network['router:external'];

export const listNetworks = (projectId?: string): Promise<Network[]> => usableNetworks(cloud, projectId);

/** Can the project's servers join it? */
export const isUsableBy = (projectId: string, network: Network): boolean =>
  (network.subnets.length > 0 || isBridgeOnly(network)) &&
  (network.shared || network.project_id === projectId);

export const isUsable = (network: Network): boolean => isUsableBy(session().project.id, network);

/** A field starts with its first option, so what other projects have shared unasked comes last, and is marked. */
export const networkOptions = (networks: readonly Network[], action: RbacAction): Option[] => [
  ...optionsOf(networks.filter((each) => isTrusted(each, action))),
  ...optionsOf(networks.filter((each) => !isTrusted(each, action))).map((each) => ({
    ...each,
    label: `${each.label} (of another project)`,
  })),
];

export const externalOptions = (networks: readonly Network[]): Option[] =>
  networkOptions(
    networks.filter((each) => isExternal(each) && !isBridgeOnly(each)),
    'access_as_external',
  );

export const ipsOf = (port: Port): string[] => port.fixed_ips.map(({ ip_address }) => ip_address);
export const isServerPort = (port: Port): boolean => port.device_owner.startsWith('compute:');
export const isRouterInterface = (port: Port): boolean =>
  port.device_owner.startsWith('network:router_interface');

/** One that forwards ports has no port of its own. */
export const isFree = (ip: FloatingIp): boolean => ip.port_id === null && ip.router_id === null;

/** During an upgrade, an older host may have answered, without the list. */
export const leadsTo = (ip: FloatingIp, { id }: Port): boolean =>
  ip.port_id === id || ip.port_forwardings?.some(({ internal_port_id }) => internal_port_id === id);

export const associate = (floatingIpId: string, portId: string | null): Promise<unknown> =>
  neutron.call('PUT /floatingips/:id', { id: floatingIpId, body: { floatingip: { port_id: portId } } });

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
