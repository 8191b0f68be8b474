/** The network for `shoal launch`: one on which the user can reach the new server. */

import { ensureDefaultNetwork, type Report } from '../../proto/client/launch.ts';
import {
  defaultExternalNetwork,
  gatewayOf,
  isTrusted,
  isTrustedExternal,
} from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Network } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { networks } from '../network/networks.ts';
import { find } from '../resource/kind.ts';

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

export const ensureNetwork = async (api: Client, report: Report): Promise<Placement> => {
  const known = await networks.list(api);
  const withSubnets = known.filter((network) => network.subnets.length > 0);
  const usable = withSubnets.filter((network) => isTrusted(network, 'access_as_shared'));
  const own = usable.filter((network) => !isProviderNetwork(network));
  for (const network of own) if (await gatewayOf(api, network.id)) return { network, isRouted: true };
  // Without floating IPs, a shared network is the only kind that may be reachable.
  const [network] = withSubnets.some(isTrustedExternal)
    ? []
    : [...usable.filter(({ shared }) => shared), ...own];
  if (network) return { network, isRouted: false };
  const made = await ensureDefaultNetwork(api, report);
  return { network: made, isRouted: (await gatewayOf(api, made.id)) !== undefined };
};
