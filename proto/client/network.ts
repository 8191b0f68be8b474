/** The kinds of the Network API, and the steps that connect them. */

import { hasCode, ShoalError } from '../error.ts';
import type { FloatingIp, Network, Port, Shown } from '../rest/network/answers.ts';
import type { CreateBody, ResourceKind, UpdateBody } from '../rest/network/bodies.ts';
import type { RbacAction } from '../rest/network/rbac.ts';
import type { Dashed } from '../rest/network.ts';
import type { Line, Loose, ProjectServices, Query, QueryOf } from './port.ts';

type Api = ProjectServices;
type Filters<Kind extends ResourceKind> = QueryOf<'network', `GET /${Dashed<Kind>}s` & Line<'network'>>;

/** All kinds have the same routes, made from the same schemas as these types: see `resourceRoutes`. */
const kindOf = <Kind extends ResourceKind>(kind: Kind) => {
  const all = `/${kind.replaceAll('_', '-')}s` as '/ports';
  const unwrap = (answer: object): Shown<Kind> => (answer as Record<Kind, Shown<Kind>>)[kind];
  const query = (api: Api, query?: Filters<Kind>): Promise<Shown<Kind>[]> =>
    api.network.list(`GET ${all}`, { query: query as Query }) as Promise<never>;
  return {
    /** For an admin, of all projects. */
    query,
    /** Of one project, because among all a name such as "default" is never unique. */
    list: (api: Api, filters?: Filters<Kind>) =>
      query(api, { project_id: api.projectId, ...filters } as Filters<Kind>),
    listAllProjects: (api: Api) => query(api),
    show: (api: Api, id: string) => api.network.call(`GET ${all}/:id`, { id }).then(unwrap),
    create: (api: Api, fields: Loose<CreateBody<Kind>>) =>
      api.network.call(`POST ${all}`, { body: { [kind]: fields } as never }).then(unwrap),
    update: (api: Api, id: string, fields: Loose<UpdateBody<Kind>>) =>
      api.network.call(`PUT ${all}/:id`, { id, body: { [kind]: fields } as never }).then(unwrap),
    remove: (api: Api, { id }: { readonly id: string }) => api.network.call(`DELETE ${all}/:id`, { id }),
  };
};

export const neutron = {
  network: kindOf('network'),
  subnet: kindOf('subnet'),
  port: kindOf('port'),
  router: kindOf('router'),
  floatingip: kindOf('floatingip'),
  security_group: kindOf('security_group'),
  security_group_rule: kindOf('security_group_rule'),
};

/** The project's own networks, and the shared and external ones. */
export const usableNetworks = async (api: Api, projectId = api.projectId): Promise<Network[]> =>
  (await neutron.network.query(api)).filter(
    (network) => network.project_id === projectId || network.shared || network['router:external'],
  );

/**
 * Any project may share a network with this one unasked, so only a trusted network is chosen for the user: one that
 * the project owns, or that an admin has given it. Without `action`, either kind of access will do.
 */
export const isTrusted = (network: Network, action?: RbacAction): boolean =>
  network['shoal:trusted_access']?.some((each) => !action || each === action) ?? true;

/** A LAN of which the cloud has no addresses. Servers can join it, but routers and floating IPs cannot. */
export const isBridgeOnly = (network: Network): boolean =>
  network['shoal:unmanaged'] === true && network.subnets.length === 0;

export const isTrustedExternal = (network: Network): boolean =>
  network['router:external'] && !isBridgeOnly(network) && isTrusted(network, 'access_as_external');

/** The default external network, or the only one. Undefined if there is none; throws if the user must choose. */
export const defaultExternalNetwork = async (api: Api): Promise<Network | undefined> => {
  const external = (await neutron.network.query(api, { 'router:external': true })).filter(isTrustedExternal);
  const chosen = external.find(({ is_default }) => is_default);
  if (chosen || external.length < 2) return chosen ?? external[0];
  const names = external.map(({ id, name }) => name || id).join(', ');
  throw new ShoalError(
    'CONFLICT',
    `Cannot choose an external network, because none is the default. Name one of: ${names}`,
  );
};

/** IPv6 addresses come from router advertisements where the range allows that, and else from DHCPv6. */
export const rangeFields = (cidr: string): Omit<CreateBody<'subnet'>, 'network_id'> => {
  const mode = cidr.endsWith('/64') ? 'slaac' : 'dhcpv6-stateful';
  return cidr.includes(':')
    ? { cidr, ip_version: 6, ipv6_ra_mode: mode, ipv6_address_mode: mode }
    : { cidr, ip_version: 4 };
};

export interface Pool {
  readonly start: string;
  readonly end: string;
}

/** From `FIRST-LAST`. The API checks the addresses. */
export const parsePool = (text: string): Pool | undefined => {
  const [, start, end] = /^([\da-f.:]+)-([\da-f.:]+)$/i.exec(text) ?? [];
  return start && end ? { start, end } : undefined;
};

export const routerInterfaces = (api: Api, query?: Filters<'port'>): Promise<Port[]> =>
  neutron.port.query(api, { device_owner: 'network:router_interface', ...query });

export const connectSubnet = (api: Api, id: string, subnet_id: string): Promise<unknown> =>
  api.network.call('PUT /routers/:id/add_router_interface', { id, body: { subnet_id } });

export const disconnectPort = (api: Api, port: Port): Promise<unknown> =>
  api.network.call('PUT /routers/:id/remove_router_interface', {
    id: port.device_id,
    body: { port_id: port.id },
  });

/** Adds an interface on each subnet that has none on this router yet. */
export const attachNetwork = async (api: Api, routerId: string, network: Network): Promise<void> => {
  if (network.subnets.length === 0)
    throw new ShoalError('CONFLICT', `Cannot attach network "${network.name}": it has no subnet`);
  const present = await routerInterfaces(api, { device_id: routerId, network_id: network.id });
  const attached = present.flatMap(({ fixed_ips }) => fixed_ips.map(({ subnet_id }) => subnet_id));
  for (const id of network.subnets) if (!attached.includes(id)) await connectSubnet(api, routerId, id);
};

/** The id of the external network that a router connects this network to. */
export const gatewayOf = async (api: Api, networkId: string): Promise<string | undefined> => {
  for (const { device_id } of await routerInterfaces(api, { network_id: networkId })) {
    // A network's owner also sees the interfaces of other projects' routers, but not those routers.
    const router = await neutron.router.show(api, device_id).catch((error: unknown) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
    });
    if (router?.external_gateway_info) return router.external_gateway_info.network_id;
  }
  return undefined;
};

export interface Target {
  readonly port: Port;
  readonly fixedIp: string;
  /** The external network of the port's router, as far as the user can see it. */
  readonly externalId: string | undefined;
}

/** The server's IPv4 address that a floating IP should lead to: `fixedIp`, or else the first that has a route out. */
export const portOfServer = async (api: Api, serverId: string, fixedIp?: string): Promise<Target> => {
  const targets: Target[] = [];
  for (const port of await neutron.port.query(api, { device_id: serverId }))
    for (const { ip_address } of port.fixed_ips)
      if (fixedIp === undefined ? !ip_address.includes(':') : ip_address === fixedIp)
        targets.push({ port, fixedIp: ip_address, externalId: await gatewayOf(api, port.network_id) });
  const target = targets.find(({ externalId }) => externalId) ?? targets[0];
  if (target) return target;
  throw new ShoalError(
    'CONFLICT',
    `The server has no ${fixedIp === undefined ? 'IPv4 address' : `address ${fixedIp}`}`,
  );
};

/** Where a floating IP leads: its fixed IP, or how many port forwardings it has. Empty if it is free. */
export const targetsOf = (ip: FloatingIp): string => {
  // An earlier release does not send the list.
  const count = ip.port_forwardings?.length ?? 0;
  return ip.fixed_ip_address ?? (count > 0 ? `${count} port forwarding${count > 1 ? 's' : ''}` : '');
};

export const associationWith = ({ port, fixedIp }: Target) => ({
  port_id: port.id,
  fixed_ip_address: fixedIp,
});

export const allocateFloatingIp = async (
  api: Api,
  networkId: string | undefined,
  target?: Target,
  fields?: Partial<Loose<CreateBody<'floatingip'>>>,
): Promise<FloatingIp> => {
  const floating_network_id = networkId ?? target?.externalId ?? (await defaultExternalNetwork(api))?.id;
  if (floating_network_id === undefined)
    throw new ShoalError(
      'NOT_FOUND',
      'Cannot allocate a floating IP: the cloud has no external network. An admin can add one with "shoal network connect-lan FIRST-LAST"',
    );
  const association = target && { ...associationWith(target), project_id: target.port.project_id };
  return neutron.floatingip.create(api, { ...association, ...fields, floating_network_id });
};
