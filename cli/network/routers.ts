/** Routers, and the networks that they connect. */

import { disconnectPort, neutron, routerInterfaces } from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Network, Router } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';

/** With the networks that it has an interface on. */
type Row = Router & {
  readonly networks?: readonly { readonly id: string; readonly name: string | undefined }[];
};

const rows = neutron.router;

const withNetworks = async (api: Client, found: readonly Router[]): Promise<Row[]> => {
  const [all, known] = await Promise.all([routerInterfaces(api), neutron.network.query(api)]);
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
  show: async (api, id) => (await withNetworks(api, [await rows.show(api, id)]))[0] as Row,
} satisfies Kind<Row>;

export const detachNetwork = async (api: Client, router: Router, network: Network): Promise<void> => {
  const present = await routerInterfaces(api, { device_id: router.id, network_id: network.id });
  if (present.length === 0)
    throw new ShoalError('NOT_FOUND', `Network "${network.name}" is not attached to router "${router.name}"`);
  for (const port of present) await disconnectPort(api, port);
};
