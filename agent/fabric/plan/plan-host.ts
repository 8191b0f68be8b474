/**
 * The data plane of one host as a pure function of the records (docs/design/data-plane.md).
 *
 *   guest ─ tap ─┬─ bridge ─ vx ═ other hosts        bridge ─ up ─ provider interface
 *                ├─ sv ─ [services]                    │
 *                └─ rt ─ [router] ─ tr ─ [edge] ─ ed ──┘
 */
import { versionOf } from '../spec/addresses.ts';
import { runsCopy } from './balancer.ts';
import { type CopyPlan, planBalancers } from './balancers.ts';
import { type BridgePort, planBridgePorts } from './bridge-ports.ts';
import { planEdge } from './edge.ts';
import { knockHeader, planWireguard } from './encryption.ts';
import type { Failures } from './failures.ts';
import { gatewayOf } from './gateway.ts';
import { type HostView, localPortsOn, networkOf } from './host-view.ts';
import type { NamespacePlan } from './namespace-plan.ts';
import { chain, familyOf, hookChain, withSet } from './nftables.ts';
import { type Paths, planPaths } from './paths.ts';
import { planRouter } from './router.ts';
import { planServices } from './services.ts';
import { planSharedLinks, type SharedLink } from './shared-links.ts';
import { planSwitch } from './switch.ts';

export interface HostPlan {
  /** A namespace comes before those that get the other ends of its veth pairs. */
  readonly namespaces: readonly NamespacePlan[];
  /** The chains in the host's own namespace. */
  readonly tunnelFilter?: string;
  readonly bridgePorts?: readonly BridgePort[];
  readonly sharedLinks?: readonly SharedLink[];
  readonly copies?: readonly CopyPlan[];
  readonly paths?: Paths;
}

/**
 * VXLAN has no authentication, so it is accepted only from the roster's addresses. A guest on the LAN may forge those,
 * so it must also be for the tunnel's own address, from which every host keeps its guests.
 * A packet with VNI 0 is a probe. Once it has passed every firewall, it goes to the agent in place of the kernel.
 * So does a knock at WireGuard's port.
 */
const tunnelFilter = ({ tunnel, peers, probePort, encryption }: HostView): string => {
  const senders = [...encryption.plainPeers]
    .flatMap((hostId) => peers.get(hostId)?.address ?? [])
    .filter((address) => versionOf(address) === versionOf(tunnel.address));
  const family = familyOf(tunnel.address);
  const ways = ['iifname "lo"', `${family} daddr ${tunnel.address}`];
  const probe = `${family} daddr ${tunnel.address} udp dport ${tunnel.port} @th,96,24 0`;
  const filter = hookChain('filter', 'input', 0, [
    ...ways.map((way) => withSet(`udp dport ${tunnel.port} ${way} ${family} saddr`, senders, 'accept')),
    probePort !== undefined && `iifname "lo" ${probe} accept`,
    `udp dport ${tunnel.port} drop`,
  ]);
  if (probePort === undefined) return filter;
  const redirect = ['type filter hook input priority 10000', `${probe} udp dport set ${probePort}`];
  if (encryption.own && encryption.hasWireguard)
    redirect.push(
      `${family} daddr ${tunnel.address} udp dport ${encryption.own.port} @th,64,64 0x${knockHeader} udp dport set ${probePort}`,
    );
  return `${filter}\n${chain('probes', redirect)}`;
};

/** Records are not read as a snapshot, so for a moment a router may have a port on a network that is gone. */
const withWholeRouters = (view: HostView, failures: Failures): HostView => ({
  ...view,
  routers: view.routers.flatMap((router) =>
    failures.orNone(`router ${router.id}`, () => {
      for (const port of router.interfaces.concat(router.gateway?.port ?? [])) networkOf(view, port);
      return router;
    }),
  ),
});

/** What cannot be planned is left out, and added to `failures`. */
export const planHost = (records: HostView, failures: Failures): HostPlan => {
  const view = {
    ...withWholeRouters(records, failures),
    balancers: records.balancers.filter((balancer) => runsCopy(records, balancer)),
  };
  const routers = view.routers
    .filter((router) => router.adminStateUp)
    .flatMap((router) =>
      failures.orNone(`router ${router.id}`, () => {
        const gateway = gatewayOf(view, router);
        return { gateway, attached: planRouter(view, router, gateway) };
      }),
    );
  const gateways = routers.flatMap(({ gateway }) => gateway ?? []);
  const balancers = planBalancers(view, gateways, failures);
  const attached = [
    ...Object.values(view.snatPorts).flatMap((port) => {
      const served = gateways.filter(({ network }) => network.id === port.networkId);
      return served.length > 0
        ? failures.orNone(`external network ${port.networkId}`, () => planEdge(view, port, served))
        : [];
    }),
    ...routers.map((router) => router.attached),
    ...view.networks
      .filter((network) => localPortsOn(view, network).length > 0)
      .flatMap((network) => failures.orNone(`network ${network.id}`, () => planServices(view, network))),
    ...balancers.attached,
  ];
  return {
    namespaces: [
      ...planWireguard(view),
      planSwitch(view, attached, gateways, failures),
      ...attached.map(({ plan }) => plan),
    ],
    tunnelFilter: tunnelFilter(view),
    bridgePorts: planBridgePorts(view, failures),
    sharedLinks: planSharedLinks(view, attached),
    copies: balancers.copies,
    paths: planPaths(view),
  };
};
