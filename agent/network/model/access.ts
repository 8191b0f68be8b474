/** Who may see and change what, after Neutron's default policy. What a caller may not see is NOT_FOUND. */
import { forbidden } from '../errors.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord, Resource, RuleRecord, SubnetPoolRecord, SubnetRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';
import type { Collection } from './collection.ts';
import { networks, rules, securityGroups, subnetPools, subnets } from './collections.ts';

export const owns = (caller: Caller, { projectId }: Pick<Resource, 'projectId'>): boolean =>
  caller.isAdmin || caller.projectId === projectId;

/** Field names, each with whether the request changes the field. */
type Changed = Readonly<Record<string, boolean | undefined>>;

const refuseChanges = (who: string, fields: Changed): void => {
  const field = Object.keys(fields).find((name) => fields[name]);
  if (field) throw forbidden(`Only ${who} may set ${field}.`);
};

export const requireAdminFor = (caller: Caller, fields: Changed): void => {
  if (!caller.isAdmin) refuseChanges('an administrator', fields);
};

export const requireNetworkOwnerFor = (caller: Caller, network: NetworkRecord, fields: Changed): void => {
  if (!owns(caller, network)) refuseChanges(`the owner of network ${network.id}`, fields);
};

export const differs = <Value>(given: Value | undefined, current: Value): boolean =>
  given !== undefined && given !== current;

export const getOwned = async <R extends Resource>(
  reader: Reader,
  caller: Caller,
  from: Collection<R>,
  id: string,
): Promise<R> => {
  const record = await from.require(reader, id);
  if (!owns(caller, record)) throw from.missing(id);
  return record;
};

export const getNetwork = async (reader: Reader, caller: Caller, id: string): Promise<NetworkRecord> => {
  const network = await networks.require(reader, id);
  if (owns(caller, network) || network.isShared || network.isExternal) return network;
  throw networks.missing(id);
};

export const getSubnet = async (reader: Reader, caller: Caller, id: string): Promise<SubnetRecord> => {
  const subnet = await subnets.require(reader, id);
  if (owns(caller, subnet)) return subnet;
  const network = await networks.get(reader, subnet.networkId);
  if (network && (network.isShared || owns(caller, network))) return subnet;
  throw subnets.missing(id);
};

export const getSubnetPool = async (
  reader: Reader,
  caller: Caller,
  id: string,
): Promise<SubnetPoolRecord> => {
  const pool = await subnetPools.require(reader, id);
  if (owns(caller, pool) || pool.isShared) return pool;
  throw subnetPools.missing(id);
};

/** A rule is also its group's owner's, whichever project an administrator gave it. */
export const getRule = async (reader: Reader, caller: Caller, id: string): Promise<RuleRecord> => {
  const rule = await rules.require(reader, id);
  if (owns(caller, rule)) return rule;
  const group = await securityGroups.get(reader, rule.groupId);
  if (group && owns(caller, group)) return rule;
  throw rules.missing(id);
};

export const union = async <R extends Resource>(...lists: Promise<R[]>[]): Promise<R[]> => [
  ...new Map((await Promise.all(lists)).flat().map((record) => [record.id, record])).values(),
];

/** The networks on which the project may create ports. */
export const usableNetworks = (reader: Reader, projectId: string): Promise<NetworkRecord[]> =>
  union(networks.find(reader, 'project', projectId), networks.find(reader, 'flag', 'shared'));

export const visibleNetworks = (reader: Reader, projectId: string): Promise<NetworkRecord[]> =>
  union(usableNetworks(reader, projectId), networks.find(reader, 'flag', 'external'));

export const visibleSubnets = async (reader: Reader, projectId: string): Promise<SubnetRecord[]> => {
  const ids = (await usableNetworks(reader, projectId)).flatMap(({ subnetIds }) => subnetIds);
  return union(subnets.find(reader, 'project', projectId), subnets.getMany(reader, ids));
};

export const visibleRules = async (reader: Reader, projectId: string): Promise<RuleRecord[]> => {
  const groups = await securityGroups.find(reader, 'project', projectId);
  return union(
    rules.find(reader, 'project', projectId),
    ...groups.map(({ id }) => rules.find(reader, 'group', id)),
  );
};

export const visibleSubnetPools = (reader: Reader, projectId: string): Promise<SubnetPoolRecord[]> =>
  union(subnetPools.find(reader, 'project', projectId), subnetPools.find(reader, 'flag', 'shared'));
