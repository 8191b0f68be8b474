/** A project's default network: created on first use, with a router if there is a default external network. */

import { shardOf } from '../../table/transaction/keys.ts';
import { parseCidr } from '../address/ip.ts';
import { findFreePrefix } from '../address/prefixes.ts';
import { trustedNetworks } from '../model/access.ts';
import { networks, ports, routers, subnetsOf } from '../model/collections.ts';
import { isForAll } from '../model/grants.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord } from '../records.ts';
import type { Key, Transaction } from '../store/port.ts';
import { createNetwork, defaultExternalNetwork, deleteNetwork } from './networks.ts';
import { addInterface, removeInterface } from './router-interfaces.ts';
import { createRouter, deleteRouter } from './routers.ts';
import { defaultSubnetPool } from './subnet-pools.ts';
import { createSubnet } from './subnets.ts';

/** Used without a default subnet pool. A /22 holds the default quota of 500 ports. */
const fallbackRanges = ['10.224.0.0/16', '172.30.0.0/16', '192.168.224.0/19'].map(parseCidr);
const fallbackLength = 22;

/** Users may delete either resource without this record being updated. */
interface AutoTopology {
  readonly networkId: string;
  readonly routerId: string | null;
}

export const keyOf = (projectId: string): Key => ['auto-topology', shardOf(projectId), projectId];

const createSubnets = async (tx: Transaction, caller: Caller, networkId: string): Promise<void> => {
  const external = await defaultExternalNetwork(tx);
  const taken = (external ? await subnetsOf(tx, external) : []).map(({ cidr }) => parseCidr(cidr));
  const source = (await defaultSubnetPool(tx, 4))
    ? { use_default_subnetpool: true }
    : { cidr: findFreePrefix(fallbackRanges, taken, fallbackLength)?.text ?? null };
  await createSubnet(tx, caller, { network_id: networkId, name: 'auto_allocated_subnet_v4', ...source });
  const pool = await defaultSubnetPool(tx, 6);
  if (!pool) return;
  const mode = pool.defaultPrefixLength === 64 ? 'slaac' : 'dhcpv6-stateful';
  await createSubnet(tx, caller, {
    network_id: networkId,
    name: 'auto_allocated_subnet_v6',
    ip_version: 6,
    use_default_subnetpool: true,
    ipv6_address_mode: mode,
    ipv6_ra_mode: mode,
  });
};

/** Connects the network to the default external network, and returns the router's id. */
const connect = async (
  tx: Transaction,
  caller: Caller,
  { networkId, routerId }: AutoTopology,
): Promise<string | null> => {
  const external = await defaultExternalNetwork(tx);
  if (!external) return routerId;
  const body = { name: 'auto_allocated_router', external_gateway_info: { network_id: external.id } };
  const router = (routerId && (await routers.get(tx, routerId))) || (await createRouter(tx, caller, body));
  for (const id of (await networks.require(tx, networkId)).subnetIds)
    await addInterface(tx, caller, router, { subnet_id: id });
  return router.id;
};

/** Returns the network's id. */
export const ensureAutoTopology = async (tx: Transaction, projectId: string): Promise<string> => {
  const stored = await tx.get<AutoTopology>(keyOf(projectId));
  const existing = stored && (await networks.get(tx, stored.networkId));
  if (existing?.subnetIds.length) return existing.id;
  const caller = { projectId, isAdmin: false };
  const { id: networkId } = existing ?? (await createNetwork(tx, caller, { name: 'auto_allocated_network' }));
  await createSubnets(tx, caller, networkId);
  const routerId = await connect(tx, caller, { networkId, routerId: stored?.routerId ?? null });
  tx.set(keyOf(projectId), { networkId, routerId });
  return networkId;
};

export const deleteAutoTopology = async (tx: Transaction, projectId: string): Promise<void> => {
  const stored = await tx.get<AutoTopology>(keyOf(projectId));
  if (!stored) return;
  const router = stored.routerId && (await routers.get(tx, stored.routerId));
  if (router) {
    for (const port of await ports.find(tx, 'interfaceOn', stored.networkId))
      if (port.deviceId === router.id) await removeInterface(tx, router, { port_id: port.id });
    await deleteRouter(tx, router);
  }
  const network = await networks.get(tx, stored.networkId);
  if (network) await deleteNetwork(tx, network);
  tx.set(keyOf(projectId), undefined);
};

/** The id of the network for a server that names none. */
export const chooseDefaultNetwork = async (tx: Transaction, projectId: string): Promise<string> => {
  const stored = await tx.get<AutoTopology>(keyOf(projectId));
  const isCandidate = (network: NetworkRecord): boolean =>
    network.subnetIds.length > 0 &&
    (network.projectId !== projectId || network.isShared || !isForAll(network, 'access_as_external'));
  const usable = (await trustedNetworks(tx, projectId)).filter(isCandidate);
  if (stored && usable.some(({ id }) => id === stored.networkId)) return stored.networkId;
  const own = usable.filter((network) => network.projectId === projectId);
  const [only, another] = own.length > 0 ? own : usable;
  return only && !another ? only.id : ensureAutoTopology(tx, projectId);
};
