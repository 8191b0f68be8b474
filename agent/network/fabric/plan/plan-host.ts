/**
 * The data plane of one host as a pure function of the records (docs/design/data-plane.md).
 *
 *   guest ─ tap ─┬─ bridge ─ vx ═ other hosts        bridge ─ up ─ provider interface
 *                ├─ sv ─ [services]                    │
 *                └─ rt ─ [router] ─ tr ─ [edge] ─ ed ──┘
 */
import { versionOf } from './addresses.ts';
import { planEdge } from './edge.ts';
import { gatewayOf } from './gateway.ts';
import { type HostView, localPortsOn } from './host-view.ts';
import type { NamespacePlan } from './namespace-plan.ts';
import { familyOf, hookChain, withSet } from './nftables.ts';
import { planRouter } from './router.ts';
import { planServices } from './services.ts';
import { planSwitch } from './switch.ts';

export interface HostPlan {
  /** A namespace comes before those that get the other ends of its veth pairs. */
  readonly namespaces: readonly NamespacePlan[];
  /** The one chain in the host's own namespace. */
  readonly tunnelFilter?: string;
}

/** VXLAN has no authentication, so it is accepted only from the roster's addresses. */
const tunnelFilter = ({ tunnel, peers }: HostView): string => {
  const senders = [...peers.values()]
    .map(({ address }) => address)
    .filter((address) => versionOf(address) === versionOf(tunnel.address));
  return hookChain('filter', 'input', 0, [
    withSet(`udp dport ${tunnel.port} ${familyOf(tunnel.address)} saddr`, senders, 'accept'),
    `udp dport ${tunnel.port} drop`,
  ]);
};

export const planHost = (view: HostView): HostPlan => {
  const routers = view.routers
    .filter((router) => router.adminStateUp)
    .map((router) => ({ router, gateway: gatewayOf(view, router) }));
  const attached = [
    ...Object.values(view.snatPorts).flatMap((port) => {
      const gateways = routers.flatMap(({ gateway }) =>
        gateway?.network.id === port.networkId ? gateway : [],
      );
      return gateways.length > 0 ? planEdge(view, port, gateways) : [];
    }),
    ...routers.map(({ router, gateway }) => planRouter(view, router, gateway)),
    ...view.networks
      .filter((network) => localPortsOn(view, network).length > 0)
      .map((network) => planServices(view, network)),
  ];
  return {
    namespaces: [planSwitch(view, attached), ...attached.map(({ plan }) => plan)],
    tunnelFilter: tunnelFilter(view),
  };
};
