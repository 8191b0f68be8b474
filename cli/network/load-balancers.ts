/** Load balancers, with their listeners and the health of their members. */
import {
  type Balancer,
  deleteBalancer,
  endpointOf,
  listBalancers,
  type Member,
  type Parts,
  partsOf,
  showBalancer,
} from '../../proto/client/load-balancer.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';

const membersOf = ({ pools }: Parts): Member[] => pools.flatMap(({ members }) => members);

export const loadBalancers = {
  noun: 'load balancer',
  columns: [
    idColumn,
    nameColumn,
    { title: 'STATUS', value: (row) => row.provisioning_status },
    { title: 'HEALTH', value: (row) => row.operating_status },
    { title: 'ADDRESS', value: (row) => row.vip_address },
    { title: 'FLOATING IP', value: (row) => row.floating_ip_address },
  ],
  list: (api) => listBalancers(api, api.projectId),
  listAllProjects: (api) => listBalancers(api),
  show: showBalancer,
  remove: deleteBalancer,
  partsOf: (api, { id }) => partsOf(api, id),
  async describe(api, { id }) {
    const parts = await partsOf(api, id);
    return {
      listeners: parts.listeners.map(({ protocol, protocol_port }) => `${protocol} ${protocol_port}`),
      pools: undefined,
      members: membersOf(parts).map(({ name, address, protocol_port, operating_status }) => ({
        name,
        address: endpointOf(address, protocol_port),
        health: operating_status,
      })),
    };
  },
  async pending(_, { name, provisioning_status: status }) {
    if (status === 'ERROR')
      throw new ShoalError(
        'CONFLICT',
        `Load balancer "${name}" is in ERROR: no host could apply it. An admin finds the reason with "shoal health"`,
      );
    return status === 'ACTIVE' ? undefined : `load balancer "${name}" is ${status}`;
  },
} satisfies Kind<Balancer>;

/** Members by name, address or id, in all pools. A name works after its server is gone. Throws NOT_FOUND, CONFLICT. */
export const findMembers = async (
  api: Client,
  balancer: Balancer,
  wanted: readonly string[],
): Promise<Member[]> => {
  const all = membersOf(await partsOf(api, balancer.id));
  return wanted.flatMap((text) => {
    const found = all.filter(({ id, name, address }) => text !== '' && [id, name, address].includes(text));
    const addresses = [...new Set(found.map(({ address }) => address))];
    if (addresses.length === 0)
      throw new ShoalError('NOT_FOUND', `Load balancer "${balancer.name}" has no member "${text}"`);
    if (addresses.length > 1)
      throw new ShoalError(
        'CONFLICT',
        `Several members are named "${text}". Give one of: ${addresses.join(', ')}`,
      );
    return found;
  });
};
