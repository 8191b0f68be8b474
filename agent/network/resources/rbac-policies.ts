/** RBAC policies of networks. Every change also writes the network's record, which each use of the network reads. */
import { isDeepStrictEqual } from 'node:util';
import type { NewRbacPolicy, RbacAction } from '../../../proto/rest/network/rbac.ts';
import { oldestFirst } from '../../table/transaction/collection.ts';
import { conflict, forbidden, invalidInput } from '../errors.ts';
import { getNetwork, owns } from '../model/access.ts';
import { networks, ports, rbacPolicies } from '../model/collections.ts';
import { newResource, projectFor } from '../model/new-resource.ts';
import { isSnatPort } from '../model/port-kinds.ts';
import { checkQuota } from '../model/quotas.ts';
import { allWildcards, everyone, wildcardsOf } from '../model/wildcard-policies.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord, RbacPolicyRecord as Policy } from '../records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { findDependent, type NetworkUser, usersOf } from './network-users.ts';
import { removePort } from './port-records.ts';

/** A network is deleted with all its policies in one transaction. */
export const networkPoliciesMax = 500;

const external = 'access_as_external';
const isWildcard = ({ target }: Policy): boolean => target === everyone;
const makesExternal = ({ action }: Policy): boolean => action === external;

export const policiesOf = async (reader: Reader, network: NetworkRecord): Promise<Policy[]> => [
  ...wildcardsOf(network),
  ...(network.hasPolicies ? await rbacPolicies.find(reader, 'network', network.id) : []),
];

/** As in Neutron, a policy is seen by its own project, and not by its target. */
export const getPolicy = async (reader: Reader, caller: Caller, id: string): Promise<Policy> => {
  const policy =
    (await rbacPolicies.get(reader, id)) ?? (await allWildcards(reader)).find((each) => each.id === id);
  if (!policy || !owns(caller, policy)) throw rbacPolicies.missing(id);
  return policy;
};

export const listPolicies = async (reader: Reader, caller: Caller): Promise<Policy[]> => {
  const found = await Promise.all([
    allWildcards(reader),
    caller.isAdmin ? rbacPolicies.all(reader) : rbacPolicies.find(reader, 'project', caller.projectId),
  ]);
  return found
    .flat()
    .filter((policy) => owns(caller, policy))
    .sort(oldestFirst);
};

type Flags = Required<
  Pick<NetworkRecord, 'isShared' | 'isExternal' | 'isRestricted' | 'hasPolicies' | 'wildcards'>
>;

/** Makes `next` all the policies of the network. The caller has checked who loses access, and stores the flags. */
export const applyPolicies = async (
  tx: Transaction,
  network: NetworkRecord,
  next: readonly Policy[],
  isExternal: boolean,
): Promise<Flags> => {
  const before = (await policiesOf(tx, network)).filter((policy) => !isWildcard(policy));
  const after = next.filter((policy) => !isWildcard(policy));
  const missingIn = (from: readonly Policy[], others: readonly Policy[]): Policy[] => {
    const byId = new Map(others.map((policy) => [policy.id, policy]));
    return from.filter((policy) => !isDeepStrictEqual(policy, byId.get(policy.id)));
  };
  for (const policy of missingIn(before, after)) await rbacPolicies.delete(tx, policy);
  for (const policy of missingIn(after, before)) await rbacPolicies.insert(tx, policy);
  if (network.isExternal && !isExternal)
    for (const port of (await ports.find(tx, 'network', network.id)).filter(isSnatPort))
      await removePort(tx, port);
  const wildcards: NetworkRecord['wildcards'] = Object.fromEntries(
    next.filter(isWildcard).map(({ action, id, projectId }) => [action, { id, projectId }]),
  );
  return {
    isShared: wildcards.access_as_shared !== undefined,
    isExternal,
    isRestricted: isExternal && !wildcards[external],
    hasPolicies: after.length > 0,
    wildcards,
  };
};

export const setPolicies = async (
  tx: Transaction,
  network: NetworkRecord,
  next: readonly Policy[],
  isExternal = next.some(makesExternal),
): Promise<NetworkRecord> => networks.update(tx, network, await applyPolicies(tx, network, next, isExternal));

/** For the attributes `shared` and `router:external`. */
export const newWildcard = (tx: Transaction, network: NetworkRecord, action: RbacAction): Policy => ({
  ...newResource(tx, network.projectId),
  networkId: network.id,
  action,
  target: everyone,
  isByAdmin: true,
});

const checkTarget = (caller: Caller, target: string): void => {
  if (target === everyone) {
    if (!caller.isAdmin) throw forbidden("Only an administrator may change a policy whose target is '*'.");
  } else if (!/^[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}$/.test(target))
    throw invalidInput(`target_tenant must be a project's id or '*', got '${target}'`);
};

const requireOwnNetwork = async (reader: Reader, caller: Caller, id: string): Promise<NetworkRecord> => {
  const network = await getNetwork(reader, caller, id);
  if (!owns(caller, network)) throw invalidInput(`only its owner may share network ${id}`);
  return network;
};

const checkAddition = (policy: Policy, others: readonly Policy[]): void => {
  if (others.some(({ action, target }) => action === policy.action && target === policy.target))
    throw conflict('DuplicateRbacPolicy', 'An RBAC policy already exists with those values.');
  if (!isWildcard(policy) && others.filter((each) => !isWildcard(each)).length >= networkPoliciesMax)
    throw conflict(
      'OverQuota',
      `A network has at most ${networkPoliciesMax} RBAC policies for single projects.`,
    );
};

const checkRemoval = async (
  reader: Reader,
  network: NetworkRecord,
  policy: Policy,
  kept: readonly Policy[],
): Promise<void> => {
  const inUse = (reason: string): Error =>
    conflict(
      'RbacPolicyInUse',
      `Cannot remove RBAC policy ${policy.id} of network ${network.id}: ${reason}.`,
    );
  if (network.isDefault && makesExternal(policy) && isWildcard(policy))
    throw inUse('the default external network must be open to all projects');
  const endsExternal = makesExternal(policy) && !kept.some(makesExternal);
  const user: NetworkUser | undefined = endsExternal
    ? (await usersOf(reader, network.id, external))[0]
    : await findDependent(reader, network, policy, kept);
  if (user) throw inUse(`${user.kind} ${user.id} of project ${user.projectId} depends on it`);
};

export const createPolicy = async (tx: Transaction, caller: Caller, body: NewRbacPolicy): Promise<Policy> => {
  const { object_type: type, action, target_tenant: target } = body;
  if (type.trim().toLowerCase() !== 'network')
    throw invalidInput(`the only object_type of RBAC policies is 'network', got '${type}'`);
  checkTarget(caller, target);
  const resource = newResource(tx, projectFor(caller, body));
  const network = await requireOwnNetwork(tx, caller, body.object_id);
  const policy = { ...resource, networkId: network.id, action, target, isByAdmin: caller.isAdmin };
  const others = await policiesOf(tx, network);
  checkAddition(policy, others);
  if (!isWildcard(policy)) await checkQuota(tx, policy.projectId, { rbac_policy: 1 });
  await setPolicies(tx, network, [...others, policy], network.isExternal || makesExternal(policy));
  return policy;
};

const othersOf = async (reader: Reader, network: NetworkRecord, { id }: Policy): Promise<Policy[]> =>
  (await policiesOf(reader, network)).filter((each) => each.id !== id);

export const retargetPolicy = async (
  tx: Transaction,
  caller: Caller,
  current: Policy,
  target: string,
): Promise<Policy> => {
  for (const each of [current.target, target]) checkTarget(caller, each);
  const network = await requireOwnNetwork(tx, caller, current.networkId);
  if (target === current.target) return current;
  const policy = { ...current, target, isByAdmin: caller.isAdmin };
  const others = await othersOf(tx, network, current);
  checkAddition(policy, others);
  await checkRemoval(tx, network, current, [...others, policy]);
  if (isWildcard(current)) await checkQuota(tx, policy.projectId, { rbac_policy: 1 });
  await setPolicies(tx, network, [...others, policy], network.isExternal);
  return policy;
};

export const deletePolicy = async (tx: Transaction, caller: Caller, policy: Policy): Promise<void> => {
  checkTarget(caller, policy.target);
  const network = await networks.require(tx, policy.networkId);
  const kept = await othersOf(tx, network, policy);
  await checkRemoval(tx, network, policy, kept);
  await setPolicies(tx, network, kept, makesExternal(policy) ? undefined : network.isExternal);
};

/** For a policy whose target or owner is deleted. The network stays external while anything uses it as that. */
export const purgePolicy = async (tx: Transaction, policy: Policy): Promise<void> => {
  const network = await networks.require(tx, policy.networkId);
  const kept = await othersOf(tx, network, policy);
  const user = await findDependent(tx, network, policy, kept);
  if (user)
    throw conflict('RbacPolicyInUse', `It is used by ${user.kind} ${user.id} of project ${user.projectId}.`);
  const isExternal = kept.some(makesExternal) || (await usersOf(tx, network.id, external)).length > 0;
  await setPolicies(tx, network, kept, isExternal);
};
