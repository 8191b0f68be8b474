/** How one router reaches its external network from this host. */
import {
  type FloatingIpSpec,
  hostsOfPort,
  type NetworkSpec,
  type PortSpec,
  type RouterSpec,
  type StaticRoute,
} from '../../topology.ts';
import { contains, routerTransit } from './addresses.ts';
import { type HostView, hostsOf, networkOf } from './host-view.ts';

export interface Gateway {
  readonly routerNamespace: string;
  readonly network: NetworkSpec;
  readonly port: PortSpec;
  readonly enableSnat: boolean;
  /** The link between the router and the edge, and the router's address on it. */
  readonly transitLink: string;
  readonly transitAddress: string;
  /** True on the one host that answers for the router's own external address. */
  readonly isHolder: boolean;
  /** The floating IPs of ports on this host. */
  readonly localIps: readonly FloatingIpSpec[];
  /** The floating IPs of ports that are moving to or from this host. Both hosts answer for them. */
  readonly movingIps: readonly FloatingIpSpec[];
  /** The floating IPs of unbound ports: virtual IPs, which a guest on any host may hold as an address pair. */
  readonly virtualIps: readonly FloatingIpSpec[];
  /** The router's routes whose next hop is on the external network. */
  readonly routes: readonly StaticRoute[];
}

export const routerNamespace = (router: RouterSpec): string => `router-${router.id}`;

export const gatewayOf = (view: HostView, router: RouterSpec): Gateway | undefined => {
  const { gateway } = router;
  if (!gateway?.port.adminStateUp || !view.snatPorts[gateway.port.networkId]) return undefined;
  const network = networkOf(view, gateway.port);
  const inside = router.interfaces.map((port) => networkOf(view, port));
  const bound = new Map(inside.flatMap(({ ports }) => ports.map((port) => [port.id, port])));
  const ownIps = (isMoving: boolean): FloatingIpSpec[] =>
    router.floatingIps.filter(({ portId }) => {
      const port = bound.get(portId);
      return port && hostsOfPort(port).includes(view.self) && Boolean(port.targetHostId) === isMoving;
    });
  const hosts = inside[0] ? hostsOf(view, inside[0]) : [];
  const index = view.indexOf(router.id);
  return {
    ...gateway,
    routerNamespace: routerNamespace(router),
    network,
    transitLink: `tr${index}`,
    transitAddress: routerTransit(index),
    isHolder: hosts.find((host) => host === view.self || view.isReachable(host)) === view.self,
    localIps: ownIps(false),
    movingIps: ownIps(true),
    virtualIps: router.floatingIps.filter(({ portId }) => !bound.has(portId)),
    routes: router.routes.filter(({ nexthop }) =>
      network.subnets.some(({ cidr }) => contains(cidr, nexthop)),
    ),
  };
};
