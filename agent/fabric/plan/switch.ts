/** The switch namespace: one bridge per network, with its tunnel or uplink, its taps and its attachments. */
import type { HostId } from '../../../proto/ids.ts';
import { tapName } from '../port.ts';
import { contains, versionOf } from '../spec/addresses.ts';
import { hostsOfPort, type NetworkSpec, type PortSpec } from '../spec/topology.ts';
import type { AttachedPlan } from './attachment.ts';
import { bridgeFilter, portFilter, routerLinkFilter } from './bridge-filter.ts';
import { trackingSysctls } from './connection-limits.ts';
import { exclusiveAddresses } from './connection-marks.ts';
import { requestDetours } from './detours.ts';
import { innerTunnelOf, wireguardNamespace } from './encryption.ts';
import type { Failures } from './failures.ts';
import type { Gateway } from './gateway.ts';
import {
  bridgeName,
  type HostView,
  hostsOf,
  networkOf,
  networksOn,
  type Tunnel,
  uplinkName,
} from './host-view.ts';
import { type Link, type NamespacePlan, switchNamespace } from './namespace-plan.ts';
import { portGroups, securityGroups, switchLimits } from './security-groups.ts';
import { ifbLinks, shapingOf } from './shaping.ts';

/** The forwarding entries with this address say where broadcast, multicast and unknown unicast go. */
const floodMac = '00:00:00:00:00:00';

const tunnelName = (view: HostView, network: NetworkSpec): string => `vx${view.indexOf(network.id)}`;

const encryptedName = (view: HostView, network: NetworkSpec): string => `vxe${view.indexOf(network.id)}`;

const onBridge = (view: HostView, network: NetworkSpec): Pick<Link, 'master' | 'mtu' | 'subject'> => ({
  subject: `network ${network.id}`,
  master: bridgeName(view, network.id),
  mtu: network.mtu,
});

const uplinks = (view: HostView): Link[] =>
  [...view.uplinks].flatMap(([physicalNetwork, { mtu, vlanFilter: _, ...uplink }]): Link[] => {
    const carried = networksOn(view, physicalNetwork);
    if (carried.length === 0) return [];
    const flat = carried.find(({ segment }) => segment.type === 'flat');
    const name = uplinkName(view, physicalNetwork);
    const subject = `physical network ${physicalNetwork}` as const;
    return [
      { name, subject, definition: { kind: 'uplink', ...uplink }, ...(flat && onBridge(view, flat)), mtu },
    ];
  });

const segmentLinks = (view: HostView, network: NetworkSpec): Link[] => {
  const { segment } = network;
  if (segment.type === 'vxlan') {
    const link = (name: string, end: Tunnel & { readonly socketNamespace?: string }): Link => ({
      name,
      definition: { kind: 'vxlan', vni: segment.vni, ...end },
      ...onBridge(view, network),
    });
    const { hasPlainLinks, hasWireguard } = view.encryption;
    const inner = hasWireguard && { ...innerTunnelOf(view.self), socketNamespace: wireguardNamespace };
    return [
      ...(hasPlainLinks ? [link(tunnelName(view, network), view.tunnel)] : []),
      ...(inner ? [link(encryptedName(view, network), inner)] : []),
    ];
  }
  if (segment.type === 'flat' || !view.uplinks.has(segment.physicalNetwork)) return [];
  const parent = uplinkName(view, segment.physicalNetwork);
  const definition = { kind: 'vlan', parent, vlanId: segment.vlanId } as const;
  return [{ name: `${parent}.${segment.vlanId}`, definition, ...onBridge(view, network) }];
};

/** The links through which a network's bridge reaches other machines. */
export const segmentLinkNames = (view: HostView, network: NetworkSpec): string[] =>
  network.segment.type === 'flat'
    ? [uplinkName(view, network.segment.physicalNetwork)]
    : segmentLinks(view, network).map(({ name }) => name);

/**
 * For a peer on the same machine the kernel skips encapsulation, and the packet arrives with the sender's conntrack
 * state. Packets to the loopback broadcast address do not take that shortcut; the UDP port picks the peer.
 */
const destinationOf = (view: HostView, { address, port }: Tunnel): string => {
  const isLocal =
    contains('127.0.0.0/8', address) || (versionOf(address) === 4 && view.ownAddresses.includes(address));
  return `dst ${isLocal ? '127.255.255.255' : address}${port === view.tunnel.port ? '' : ` port ${port}`}`;
};

/** A sticky entry does not move when another link sends from its address. */
const pinned = (macAddress: string, dev: string): string => `${macAddress} dev ${dev} master static sticky`;

const tunnelEntries = (view: HostView, network: NetworkSpec, attached: readonly AttachedPlan[]): string[] => {
  if (network.segment.type !== 'vxlan') return [];
  const { plainPeers, hasWireguard } = view.encryption;
  const pathTo = (hostId: HostId | null): { readonly dev: string; readonly to: string } | undefined => {
    const peer = hostId && view.peers.get(hostId);
    if (!peer) return undefined;
    if (plainPeers.has(hostId)) return { dev: tunnelName(view, network), to: destinationOf(view, peer) };
    return hasWireguard
      ? { dev: encryptedName(view, network), to: `dst ${innerTunnelOf(hostId).address}` }
      : undefined;
  };
  const tunnels = segmentLinkNames(view, network);
  /** A port that moves between hosts behind different tunnels is pinned to neither. */
  const tunnelOf = (port: PortSpec): string[] => {
    if (tunnels.length < 2) return tunnels;
    const used = new Set(hostsOfPort(port).flatMap((hostId) => pathTo(hostId)?.dev ?? []));
    return used.size === 1 ? [...used] : [];
  };
  const remote = (macAddress: string, hostId: HostId | null): string[] => {
    const path = pathTo(hostId);
    return path ? [`${macAddress} dev ${path.dev} self ${path.to}`] : [];
  };
  const ownMacs = new Set(
    attached.flatMap(({ attachments }) =>
      attachments.flatMap((each) => (each.network === network ? each.macAddress : [])),
    ),
  );
  // The port of a VIP is remote only where the host has no copy of its load balancer.
  const remotePorts = network.ports.filter(
    (port) => !ownMacs.has(port.macAddress) && hostsOfPort(port).every((hostId) => view.peers.has(hostId)),
  );
  return [
    ...hostsOf(view, network).flatMap((hostId) => remote(floodMac, hostId)),
    // Frames for a moving port are flooded, so that they reach both of its hosts.
    ...remotePorts.flatMap((port) => (port.targetHostId ? [] : remote(port.macAddress, port.hostId))),
    ...remotePorts.flatMap((port) => tunnelOf(port).map((dev) => pinned(port.macAddress, dev))),
  ];
};

const linkRules = (view: HostView, failures: Failures): Record<string, string[]> => {
  const exclusiveOf = exclusiveAddresses(view);
  return Object.fromEntries([
    ...view.localPorts.flatMap((port) =>
      failures.orNone(`port ${port.id}`, () => [
        tapName(port.id),
        [...portFilter(view, port), ...portGroups(view, port, exclusiveOf(port))],
      ]),
    ),
    ...view.routers
      .flatMap(({ interfaces }) => interfaces)
      .map(({ id, macAddress }) => [
        `rt${view.indexOf(id)}`,
        routerLinkFilter(`rt${view.indexOf(id)}`, macAddress),
      ]),
  ]);
};

export const planSwitch = (
  view: HostView,
  attached: readonly AttachedPlan[],
  gateways: readonly Gateway[],
  failures: Failures,
): NamespacePlan => ({
  name: switchNamespace,
  subject: 'the switch',
  sysctls: {
    'ipv6/conf/default/addr_gen_mode': 1,
    'ipv6/conf/default/accept_ra': 0,
    'bridge/bridge-nf-call-iptables': 1,
    'bridge/bridge-nf-call-ip6tables': 1,
    ...trackingSysctls,
  },
  links: [
    ...view.networks.map(
      (network): Link => ({
        name: bridgeName(view, network.id),
        subject: `network ${network.id}`,
        definition: { kind: 'bridge' },
        mtu: network.mtu,
        isDown: !network.adminStateUp,
      }),
    ),
    ...uplinks(view),
    ...view.networks.flatMap((network) => segmentLinks(view, network)),
    ...attached.flatMap(({ plan, attachments }) =>
      attachments.map(
        ({ name, network }): Link => ({
          name,
          definition: { kind: 'veth', peerName: name, peerNamespace: plan.name },
          ...onBridge(view, network),
          subject: plan.subject,
        }),
      ),
    ),
    ...view.localPorts.flatMap((port) => ifbLinks(view, port)),
    ...view.localPorts.map(
      (port): Link => ({
        name: tapName(port.id),
        definition: port.device,
        isDown: !port.adminStateUp,
        ...shapingOf(view, port),
        ...onBridge(view, networkOf(view, port)),
        subject: `port ${port.id}`,
      }),
    ),
  ],
  entries: {
    fdb: [
      ...view.networks.flatMap((network) => tunnelEntries(view, network, attached)),
      ...attached.flatMap(({ attachments }) =>
        attachments.map(({ macAddress, name }) => pinned(macAddress, name)),
      ),
      // The bridge learns where a moving port is from the frames that it sends.
      ...view.localPorts.flatMap((port) =>
        port.targetHostId ? [] : pinned(port.macAddress, tapName(port.id)),
      ),
    ],
  },
  ruleset: [
    bridgeFilter(
      view,
      gateways.map((gateway) => requestDetours(view, gateway, (network) => segmentLinkNames(view, network))),
    ),
    securityGroups(view, gateways),
  ].join('\n'),
  linkRules: linkRules(view, failures),
  limits: switchLimits(view),
});
