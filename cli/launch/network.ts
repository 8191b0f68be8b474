/** The network for `shoal launch`: one on which the user can reach the new server. */
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { defaultExternalNetwork, type Network, networks } from '../network/networks.ts';
import { attachNetwork, gatewayOf, routers } from '../network/routers.ts';
import { find } from '../resource/kind.ts';
import type { Report } from '../resource/report.ts';
import { callNetwork } from '../resource/service.ts';

export interface Placement {
  readonly network: Network;
  /** A router connects it to an external network, so floating IPs work. */
  readonly isRouted: boolean;
}

/** Users reach such a network directly, if at all. */
export const isProviderNetwork = (network: Network): boolean => network.shared || network['router:external'];

/** The user's own network is not connected to the outside unasked, because that would affect its other servers. */
export const namedNetwork = async (api: Client, wanted: string): Promise<Placement> => {
  const network = await find(api, networks, wanted);
  const isRouted = (await gatewayOf(api, network.id)) !== undefined;
  if (isRouted || isProviderNetwork(network) || !(await defaultExternalNetwork(api)))
    return { network, isRouted };
  throw new ShoalError(
    'CONFLICT',
    `Cannot reach a server on network "${wanted}": no router connects it to the outside. Use "shoal router attach" first`,
  );
};

/** The project's auto-allocated network. The API gives it a router only if an external network is the default. */
const ensureDefaultNetwork = async (
  api: Client,
  report: Report,
  known: readonly Network[],
): Promise<Placement> => {
  const routerIds = (await routers.list(api)).map(({ id }) => id);
  const path = `/auto-allocated-topology/${api.projectId}`;
  const { id } = (await callNetwork<{ auto_allocated_topology: Network }>(api, 'GET', path))
    .auto_allocated_topology;
  const network = await networks.show(api, id);
  if (!known.some((each) => each.id === id)) report({ kind: networks.noun, name: network.name, id });
  const external = (await gatewayOf(api, id)) ? undefined : await defaultExternalNetwork(api);
  if (external) {
    const fields = { external_gateway_info: { network_id: external.id } };
    const attached = (await routers.list(api)).find((router) =>
      router.networks?.some((each) => each.id === id),
    );
    const router = await (attached
      ? routers.update(api, attached.id, fields)
      : routers.create(api, { name: 'shoal-router', ...fields }));
    await attachNetwork(api, router.id, network);
  }
  for (const router of await routers.list(api))
    if (!routerIds.includes(router.id)) report({ kind: routers.noun, name: router.name, id: router.id });
  return { network, isRouted: (await gatewayOf(api, id)) !== undefined };
};

export const ensureNetwork = async (api: Client, report: Report): Promise<Placement> => {
  const known = await networks.list(api);
  const usable = known.filter((network) => network.subnets.length > 0);
  const own = usable.filter((network) => !isProviderNetwork(network));
  for (const network of own) if (await gatewayOf(api, network.id)) return { network, isRouted: true };
  // Without floating IPs, a shared network is the only kind that may be reachable.
  const [network] = usable.some((each) => each['router:external'])
    ? []
    : [...usable.filter(({ shared }) => shared), ...own];
  return network ? { network, isRouted: false } : ensureDefaultNetwork(api, report, known);
};
