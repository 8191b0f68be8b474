/** The paths to other machines that this host's networks rely on. */
import type { HostId } from '../../../proto/ids.ts';
import { contains, versionOf } from '../spec/addresses.ts';
import { hostsOfPort, type NetworkSpec } from '../spec/topology.ts';
import { edgeLinkName, edgeNamespace } from './edge.ts';
import { type HostView, localPortsOn, type Tunnel, uplinkName } from './host-view.ts';

export interface TunnelPath extends Tunnel {
  /** The largest of the networks that have a port on that host. */
  readonly mtu: number;
  /** Set unless the path is plain. Without a port there is no path, because one of the hosts has no key. */
  readonly wireguard?: { readonly port: number | undefined };
}

/** A packet that a server of this host could send across one of the host's bridges. */
export interface BridgeCrossing {
  readonly physicalNetwork: string;
  readonly bridge: string;
  /** The switch's link to the bridge. */
  readonly uplink: string;
  readonly source: string;
  readonly destination: string;
}

export interface LanPath {
  readonly physicalNetwork: string;
  readonly hostInterface: string;
  /** Where this host has an address of its own behind the switch. */
  readonly edge?: { readonly namespace: string; readonly link: string };
  readonly crossing?: BridgeCrossing;
  /** Other machines that should answer there: the gateway, and the hosts that are up. */
  readonly addresses: readonly string[];
  /** The hosts that are up and have the physical network. */
  readonly hostIds: readonly HostId[];
}

export interface Paths {
  readonly tunnels: ReadonlyMap<HostId, TunnelPath>;
  /** By the id of the flat or VLAN network. */
  readonly lans: ReadonlyMap<string, LanPath>;
}

export const noPaths: Paths = { tunnels: new Map(), lans: new Map() };

const tunnelPaths = (view: HostView): Paths['tunnels'] => {
  const paths = new Map<HostId, TunnelPath>();
  for (const { ports, mtu } of view.networks.filter(({ segment }) => segment.type === 'vxlan'))
    for (const hostId of new Set(ports.flatMap(hostsOfPort))) {
      const peer = view.peers.get(hostId);
      if (!peer || view.ownAddresses.includes(peer.address) || mtu <= (paths.get(hostId)?.mtu ?? 0)) continue;
      const { own, plainPeers } = view.encryption;
      const wireguard = !plainPeers.has(hostId) && { port: own && peer.wireguard?.port };
      paths.set(hostId, { address: peer.address, port: peer.port, mtu, ...(wireguard && { wireguard }) });
    }
  return paths;
};

/** By default, the host's IP firewall does not see the tagged frames of VLAN networks. */
const crossingOf = (view: HostView, network: NetworkSpec): BridgeCrossing | undefined => {
  if (network.segment.type !== 'flat') return undefined;
  const { physicalNetwork } = network.segment;
  const link = view.uplinks.get(physicalNetwork);
  const own = [view.snatPorts[network.id], ...localPortsOn(view, network)]
    .flatMap((port) => port?.fixedIps ?? [])
    .find(({ address }) => versionOf(address) === 4);
  if (!link?.isBridge || !own) return undefined;
  return {
    physicalNetwork,
    bridge: link.hostInterface,
    uplink: uplinkName(view, physicalNetwork),
    source: own.address,
    destination: network.subnets.find(({ id }) => id === own.subnetId)?.gatewayIp ?? own.address,
  };
};

const lanPath = (view: HostView, network: NetworkSpec): LanPath | undefined => {
  if (network.segment.type === 'vxlan' || !network.adminStateUp) return undefined;
  const { physicalNetwork } = network.segment;
  const uplink = view.uplinks.get(physicalNetwork);
  if (!uplink) return undefined;
  const peers = [...view.peers].filter(([hostId]) => view.isReachable(hostId));
  const own = view.snatPorts[network.id]?.fixedIps.find(({ address }) => versionOf(address) === 4);
  const subnet = network.subnets.find(({ id }) => id === own?.subnetId);
  const known = [subnet?.gatewayIp ?? [], ...peers.map(([, peer]) => peer.addresses ?? [])].flat();
  const crossing = crossingOf(view, network);
  return {
    physicalNetwork,
    hostInterface: uplink.hostInterface,
    ...(crossing && { crossing }),
    ...(subnet && { edge: { namespace: edgeNamespace(network), link: edgeLinkName(view, network) } }),
    addresses: [...new Set(known)].filter(
      (address) =>
        subnet &&
        versionOf(address) === 4 &&
        contains(subnet.cidr, address) &&
        !view.ownAddresses.includes(address),
    ),
    hostIds: peers.flatMap(([hostId, peer]) =>
      peer.physicalNetworks?.includes(physicalNetwork) ? hostId : [],
    ),
  };
};

export const planPaths = (view: HostView): Paths => ({
  tunnels: tunnelPaths(view),
  lans: new Map(
    view.networks.flatMap((network) => {
      const path = lanPath(view, network);
      return path ? [[network.id, path]] : [];
    }),
  ),
});
