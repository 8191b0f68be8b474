/** The network for `shoal launch`: one on which the user can reach the new server. */

import { isLan } from '../../proto/client/lan.ts';
import { ensureDefaultNetwork, type Report } from '../../proto/client/launch.ts';
import {
  defaultExternalNetwork,
  gatewayOf,
  isBridgeOnly,
  isTrusted,
  isTrustedExternal,
  neutron,
  portOfServer,
  routerInterfaces,
} from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import type { Network } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { networks, requireJoinable } from '../network/networks.ts';
import { find } from '../resource/kind.ts';

export interface Placement {
  readonly network: Network;
  /** A router connects it to an external network, so floating IPs work. */
  readonly isRouted: boolean;
}

/** Users reach such a network directly, if at all. */
export const isProviderNetwork = (network: Network): boolean => network.shared || network['router:external'];

/** For a command that the user is to type. */
const wordFor = ({ id, name }: { readonly id: string; readonly name: string }): string =>
  /^\w[\w.-]*$/.test(name) ? name : id;

/** The commands that connect a network to the default external one. */
const routingCommands = async (api: Client, network: Network, external: Network): Promise<string> => {
  const [attached] = await routerInterfaces(api, { network_id: network.id, project_id: api.projectId });
  if (attached) return `"shoal router set ${attached.device_id} --gateway ${wordFor(external)}"`;
  const routed = (await neutron.router.list(api)).find((router) => router.external_gateway_info);
  const router = routed?.id ?? `${wordFor(network)}-router`;
  const attach = `"shoal router attach ${router} ${wordFor(network)}"`;
  return routed ? attach : `"shoal router create ${router}" and ${attach}`;
};

/** The user's own network is not connected to the outside unasked, because that would affect its other servers. */
export const namedNetwork = async (api: Client, wanted: string): Promise<Placement> => {
  const network = await find(api, networks, wanted);
  requireJoinable(api, network);
  const isRouted = (await gatewayOf(api, network.id)) !== undefined;
  const external = !isRouted && !isProviderNetwork(network) && (await defaultExternalNetwork(api));
  if (!external) return { network, isRouted };
  throw new ShoalError(
    'CONFLICT',
    `Cannot reach a server on network "${wanted}": no router connects it to the outside. Run ${await routingCommands(api, network, external)} first`,
  );
};

export const ensureNetwork = async (api: Client, report: Report): Promise<Placement> => {
  const known = await networks.list(api);
  const withSubnets = known.filter((network) => network.subnets.length > 0);
  const usable = withSubnets.filter((network) => isTrusted(network, 'access_as_shared'));
  const own = usable.filter((network) => !isProviderNetwork(network));
  for (const network of own) if (await gatewayOf(api, network.id)) return { network, isRouted: true };
  // Without floating IPs, only a shared network or the LAN itself may be reachable.
  const lans = known.filter((network) => isBridgeOnly(network) && isLan(api, network));
  const [network] = withSubnets.some(isTrustedExternal)
    ? []
    : [...usable.filter(({ shared }) => shared), ...lans, ...own];
  if (network) return { network, isRouted: false };
  const made = await ensureDefaultNetwork(api, report);
  return { network: made, isRouted: (await gatewayOf(api, made.id)) !== undefined };
};

/** Can the server have a floating IP? A default network from before the cloud had an external one gets its router now. */
export const ensureRouted = async (api: Client, report: Report, serverId: string): Promise<boolean> => {
  const { port, externalId } = await portOfServer(api, serverId);
  if (externalId) return true;
  const { id, name, project_id } = await neutron.network.show(api, port.network_id);
  if (name !== 'auto_allocated_network' || project_id !== api.projectId) return false;
  await ensureDefaultNetwork(api, report);
  return (await gatewayOf(api, id)) !== undefined;
};

/** What to do about a server that has no floating IP. */
export const adviceFor = async (api: Client, server: Server): Promise<string> => {
  const { port, externalId } = await portOfServer(api, server.id);
  const add = `"shoal floating-ip create --server ${wordFor(server)}"`;
  if (externalId) return `Run ${add}`;
  const external = await defaultExternalNetwork(api);
  if (!external)
    return `The cloud has no external network. An admin adds one with "shoal network connect-lan FIRST-LAST", a range of free addresses of the hosts' LAN. Then repeat this command with --name ${JSON.stringify(server.name)}`;
  const network = await neutron.network.show(api, port.network_id);
  return `Its network has no way out. Run ${await routingCommands(api, network, external)}, and then ${add}`;
};
