/** A network comes back with its subnets and its shares, in one transaction. */

import { accessNote, revivedNotes } from '../../../proto/copy-result.ts';
import type { RbacAction } from '../../../proto/rest/network/rbac.ts';
import { mtuMaxOf } from '../../fabric/spec/mtu.ts';
import type { CopyHooks } from '../../flow/copy-records.ts';
import type { IdRule } from '../../flow/references.ts';
import { mayUse, visibleNetworks } from '../model/access.ts';
import { networks, rbacPolicies, securityGroups, subnets } from '../model/collections.ts';
import { isForAll } from '../model/grants.ts';
import { listHosts } from '../model/hosts.ts';
import { newResource } from '../model/new-resource.ts';
import { checkQuota } from '../model/quotas.ts';
import type { NetworkRecord, RbacPolicyRecord, SubnetRecord } from '../records.ts';
import { policiesOf, setPolicies } from '../resources/rbac-policies.ts';
import { claimSegment, physicalNetworkOf, segmentationId } from '../resources/segments.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { policyText, publicUses } from './access-text.ts';
import { groupFor } from './restore-groups.ts';
import { type NetworkRestore, needs } from './saved-network.ts';

const savedSubnets = (work: NetworkRestore, { id }: NetworkRecord): SubnetRecord[] =>
  work.records.own(subnets).filter(({ networkId }) => networkId === id);

/** Each policy stays with the project that made it. */
const shareAgain = async (
  work: NetworkRestore,
  tx: Transaction,
  network: NetworkRecord,
  saved: readonly RbacPolicyRecord[],
): Promise<NetworkRecord> => {
  if (saved.length === 0) return network;
  const copies = saved.map((policy) => ({
    ...policy,
    ...newResource(tx, policy.projectId),
    networkId: network.id,
    isByAdmin: policy.isByAdmin && work.isPrivileged,
  }));
  for (const [projectId, own] of Map.groupBy(copies, (policy) => policy.projectId))
    await checkQuota(tx, projectId, { rbac_policy: own.length });
  return setPolicies(tx, network, [...(await policiesOf(tx, network)), ...copies]);
};

const makeNetwork = async (
  work: NetworkRestore,
  saved: NetworkRecord,
  notes: string[],
): Promise<NetworkRecord> => {
  const { records, restoring, isPrivileged } = work;
  const [id, parts] = [await restoring.idFor(saved.id), savedSubnets(work, saved)];
  const ids = new Map([[saved.id, id]]);
  await Promise.all(parts.map(async (subnet) => ids.set(subnet.id, await restoring.idFor(subnet.id))));
  const isProvider = saved.segment.type !== 'vxlan';
  const provider = {
    'provider:network_type': saved.segment.type,
    'provider:physical_network': physicalNetworkOf(saved.segment) ?? '',
    'provider:segmentation_id': segmentationId(saved.segment),
  };
  const type = isPrivileged ? saved.segment.type : 'vxlan';
  const mtu = Math.min(saved.mtu, mtuMaxOf(await listHosts(work.store.reader()), type));
  const isPublic = isForAll(saved, 'access_as_external');
  // Only those that the restoring user could make again. A copy for another project or cluster is shared with nobody.
  const policies = records.all(rbacPolicies).filter(({ networkId }) => networkId === saved.id);
  const kept = policies.filter(
    ({ projectId }) => isPrivileged || (restoring.isHome && projectId === saved.projectId),
  );

  if ((saved.isShared || isPublic || isProvider) && !isPrivileged)
    notes.push(accessNote('It was a shared, external or provider network, and is a private one now.'));
  if (kept.length < policies.length)
    notes.push(
      accessNote(
        `RBAC policies that shared it with single projects are left out: ${policies.length - kept.length}.`,
      ),
    );
  notes.push(
    ...revivedNotes('it is shared', [...(isPrivileged ? publicUses(saved) : []), ...kept.map(policyText)]),
  );
  if (mtu < saved.mtu) notes.push(`Its MTU was ${saved.mtu}, and is ${mtu} now.`);
  if (saved.isDefault) notes.push('It is no longer the default external network.');
  for (const { cidr, subnetPoolId } of parts)
    if (subnetPoolId) notes.push(`Subnet ${cidr} is no longer in a subnet pool.`);

  return records.create(networks, saved, id, async (tx, record) => {
    const network = await networks.insert(tx, {
      ...record,
      subnetIds: (await records.insertParts(tx, subnets, parts, ids)).map((subnet) => subnet.id),
      segment: await claimSegment(tx, id, isProvider && isPrivileged ? provider : {}),
      mtu,
      isShared: saved.isShared && isPrivileged,
      isExternal: isPublic && isPrivileged,
      isDefault: false,
      ...(saved.isUnmanaged && { isUnmanaged: isPrivileged }),
      isRestricted: false,
      hasPolicies: false,
      wildcards: {},
    });
    return shareAgain(work, tx, network, kept);
  });
};

export const networkHooks = (work: NetworkRestore): CopyHooks<NetworkRecord> => ({
  make: (saved, notes) => makeNetwork(work, saved, notes),
  async complete(saved, _id, notes) {
    for (const { id, cidr } of savedSubnets(work, saved))
      if (!(await work.records.current(subnets, id)))
        notes.push(`Its deleted subnet ${cidr} is not restored.`);
  },
});

export const isUsableAs = async (
  { caller }: NetworkRestore,
  reader: Reader,
  network: NetworkRecord,
  action: RbacAction,
): Promise<boolean> =>
  (action === 'access_as_shared' || network.isExternal) && mayUse(reader, caller, network, action);

/**
 * The network that stands for a saved one: itself or its copy, which is restored if need be. For one of another
 * project that is gone, the only network of the same name that is shared or external for all.
 */
const networkFor = async (
  work: NetworkRestore,
  savedId: string,
  action: RbacAction,
): Promise<NetworkRecord | undefined> => {
  if (work.restoring.isSealed && action === 'access_as_shared')
    return work.records.current(networks, savedId);
  const { projectId } = work.caller;
  const fits = (network: NetworkRecord): Promise<boolean> =>
    isUsableAs(work, work.store.reader(), network, action);
  const original = await networks.get(work.store.reader(), savedId);
  if (original && (await fits(original))) return original;
  const saved = work.records.saved(networks, savedId);
  const copy = await work.records.current(networks, savedId);
  if (copy && (await fits(copy))) return copy;
  if (!saved) return undefined;
  const namesakes = (await visibleNetworks(work.store.reader(), projectId)).filter(
    (each) => isForAll(each, action) && each.name === saved.name,
  );
  if (isForAll(saved, action) && namesakes.length === 1) return namesakes[0];
  if (!work.records.own(networks).includes(saved)) return undefined;
  const { status } = await work.records.copy(networks, saved, networkHooks(work));
  if (status === 'failed') throw needs(`network ${saved.name || saved.id}`);
  const made = await work.records.current(networks, savedId);
  return made && (await fits(made)) ? made : undefined;
};

/** The rule for the ids of a record that uses a network in this way. It restores the networks and groups that it needs. */
export const usableIds =
  (work: NetworkRestore, action: RbacAction): IdRule =>
  async (id, reference) => {
    if (reference.to === networks.table) return (await networkFor(work, id, action))?.id;
    return reference.to === securityGroups.table ? groupFor(work, id) : work.records.currentId(id, reference);
  };
