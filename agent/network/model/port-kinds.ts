/** What a port is for. Users cannot set these device owners, so they can be trusted. */
import type { PortRecord } from '../records.ts';

export const deviceOwners = {
  routerInterface: 'network:router_interface',
  routerGateway: 'network:router_gateway',
  floatingIp: 'network:floatingip',
  snat: 'network:floatingip_agent_gateway',
  balancerSource: 'network:load_balancer_source',
} as const;

type Owned = Pick<PortRecord, 'deviceOwner'>;

export const isServerPort = ({ deviceOwner }: Owned): boolean => deviceOwner.startsWith('compute:');
export const isServicePort = ({ deviceOwner }: Owned): boolean => deviceOwner.startsWith('network:');
export const isSnatPort = ({ deviceOwner }: Owned): boolean => deviceOwner === deviceOwners.snat;
export const isSourcePort = ({ deviceOwner }: Owned): boolean => deviceOwner === deviceOwners.balancerSource;
/** A host makes these for itself. They keep nothing from being deleted, and are not restored. */
export const isHostPort = (port: Owned): boolean => isSnatPort(port) || isSourcePort(port);
export const isGatewayPort = ({ deviceOwner }: Owned): boolean => deviceOwner === deviceOwners.routerGateway;
export const isInterfacePort = ({ deviceOwner }: Owned): boolean =>
  deviceOwner === deviceOwners.routerInterface;
export const isRouterPort = (port: Owned): boolean => isInterfacePort(port) || isGatewayPort(port);

export const isVipPort = ({ balancerId }: PortRecord): boolean => Boolean(balancerId);

/** Service ports and VIPs exist on every host that needs them, so nobody reports them as plugged. */
export const portStatus = (port: PortRecord): 'ACTIVE' | 'DOWN' =>
  port.adminStateUp &&
  (port.isPlugged || (port.isOutside && port.hostId) || isServicePort(port) || isVipPort(port))
    ? 'ACTIVE'
    : 'DOWN';
