/** Routers, and the networks that they connect. */
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';
import { callNetwork, type Query } from '../resource/service.ts';
import { type Network, networks } from './networks.ts';
import { neutronCollection, type Owned, type Port, ports } from './neutron.ts';

export interface Router extends Owned {
  readonly name: string;
  readonly external_gateway_info: {
    readonly network_id: string;
    readonly external_fixed_ips: Port['fixed_ips'];
  } | null;
  /** Added here: the networks that it has an interface on. */
  readonly networks?: readonly { readonly id: string; readonly name: string | undefined }[];
}

const rows = neutronCollection<Router>('router');

const interfaces = (api: Client, query: Query): Promise<Port[]> =>
  ports.query(api, { device_owner: 'network:router_interface', ...query });

const withNetworks = async (api: Client, found: readonly Router[]): Promise<Router[]> => {
  const [all, known] = await Promise.all([interfaces(api, {}), networks.query(api)]);
  const names = new Map(known.map(({ id, name }) => [id, name]));
  const byRouter = Map.groupBy(all, ({ device_id }) => device_id);
  return found.map((row) => {
    const ids = new Set(byRouter.get(row.id)?.map(({ network_id }) => network_id));
    return { ...row, networks: [...ids].map((id) => ({ id, name: names.get(id) })) };
  });
};

export const routers = {
  ...rows,
  noun: 'router',
  columns: [
    idColumn,
    nameColumn,
    {
      title: 'GATEWAY',
      value: (row) => row.external_gateway_info?.external_fixed_ips.map((ip) => ip.ip_address).join(', '),
    },
    { title: 'NETWORKS', value: (row) => row.networks?.map(({ id, name }) => name || id).join(', ') },
  ],
  list: async (api) => withNetworks(api, await rows.list(api)),
  listAllProjects: async (api) => withNetworks(api, await rows.query(api)),
  show: async (api, id) => (await withNetworks(api, [await rows.show(api, id)]))[0] as Router,
} satisfies Kind<Router>;

/** Adds an interface on each subnet that has none on this router yet. */
export const attachNetwork = async (api: Client, routerId: string, network: Network): Promise<void> => {
  if (network.subnets.length === 0)
    throw new ShoalError('CONFLICT', `Cannot attach network "${network.name}": it has no subnet`);
  const present = await interfaces(api, { device_id: routerId, network_id: network.id });
  const attached = present.flatMap(({ fixed_ips }) => fixed_ips.map(({ subnet_id }) => subnet_id));
  for (const subnet_id of network.subnets.filter((id) => !attached.includes(id)))
    await callNetwork(api, 'PUT', `/routers/${routerId}/add_router_interface`, { subnet_id });
};

export const detachNetwork = async (api: Client, router: Router, network: Network): Promise<void> => {
  const present = await interfaces(api, { device_id: router.id, network_id: network.id });
  if (present.length === 0)
    throw new ShoalError('NOT_FOUND', `Network "${network.name}" is not attached to router "${router.name}"`);
  for (const { id } of present)
    await callNetwork(api, 'PUT', `/routers/${router.id}/remove_router_interface`, { port_id: id });
};

/** The id of the external network that a router connects this network to. */
export const gatewayOf = async (api: Client, networkId: string): Promise<string | undefined> => {
  for (const { device_id } of await interfaces(api, { network_id: networkId })) {
    const gateway = (await rows.show(api, device_id)).external_gateway_info;
    if (gateway) return gateway.network_id;
  }
  return undefined;
};
