/** Floating IPs, for Compute's proxy. */

import { notFound } from '../errors.ts';
import { getOwned } from '../model/access.ts';
import { floatingIps } from '../model/collections.ts';
import type { Network } from '../port.ts';
import { createFloatingIp, deleteFloatingIp, updateFloatingIp } from '../resources/floating-ips.ts';
import type { Reader, Store } from '../store/port.ts';
import { offeredNetworks } from './offered-networks.ts';

const findPoolId = async (reader: Reader, projectId: string, pool: string | undefined): Promise<string> => {
  const external = (await offeredNetworks(reader, projectId)).filter(({ isExternal }) => isExternal);
  const trusted = external.filter((network) => network.trusted.includes('access_as_external'));
  const found = pool
    ? [...trusted, ...external].find(({ id, name }) => [id, name].includes(pool))
    : trusted.find(({ isDefault }) => isDefault || trusted.length === 1);
  if (found) return found.id;
  throw notFound(
    'NetworkNotFound',
    pool ? `Floating IP pool ${pool} not found.` : 'There is no default external network.',
  );
};

export const openFloatingIps = (store: Store): Network['floatingIps'] => ({
  list: ({ projectId }) => floatingIps.find(store.reader(), 'project', projectId),
  get: (caller, id) => getOwned(store.reader(), caller, floatingIps, id),
  create: (caller, pool) =>
    store.transact(caller.projectId, async (tx) =>
      createFloatingIp(tx, caller, {
        floating_network_id: await findPoolId(store.reader(), caller.projectId, pool),
      }),
    ),
  delete: (caller, id) =>
    store.transact(caller.projectId, async (tx) =>
      deleteFloatingIp(tx, await getOwned(tx, caller, floatingIps, id)),
    ),
  associate: (caller, id, portId, fixedIp) =>
    store.transact(caller.projectId, async (tx) =>
      updateFloatingIp(tx, caller, await getOwned(tx, caller, floatingIps, id), {
        port_id: portId,
        fixed_ip_address: fixedIp ?? null,
      }),
    ),
});
