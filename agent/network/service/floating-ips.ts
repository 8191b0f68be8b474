/** Floating IPs, for Compute's proxy. */
import { notFound } from '../errors.ts';
import { getOwned } from '../model/access.ts';
import { floatingIps, networks } from '../model/collections.ts';
import type { Network } from '../port.ts';
import { createFloatingIp, deleteFloatingIp, updateFloatingIp } from '../resources/floating-ips.ts';
import type { Reader, Store } from '../store/port.ts';

const findPoolId = async (reader: Reader, pool: string | undefined): Promise<string> => {
  const external = await networks.find(reader, 'flag', 'external');
  const found = external.find(({ id, name, isDefault }) =>
    pool ? [id, name].includes(pool) : isDefault || external.length === 1,
  );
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
      createFloatingIp(tx, caller, { floating_network_id: await findPoolId(tx, pool) }),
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
