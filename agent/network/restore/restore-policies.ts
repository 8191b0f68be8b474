/** The RBAC policies of a restored network. A copy for another project or cluster is shared with nobody. */
import { rbacPolicies } from '../model/collections.ts';
import { newResource } from '../model/new-resource.ts';
import { checkQuota } from '../model/quotas.ts';
import type { NetworkRecord, RbacPolicyRecord } from '../records.ts';
import { policiesOf, setPolicies } from '../resources/rbac-policies.ts';
import type { Transaction } from '../store/port.ts';
import type { NetworkRestore } from './saved-network.ts';

/** The saved policies that the restoring user could make again, and notes about the others. */
export const planPolicies = (
  work: NetworkRestore,
  saved: NetworkRecord,
): { readonly kept: RbacPolicyRecord[]; readonly notes: string[] } => {
  const all = work.all(rbacPolicies).filter(({ networkId }) => networkId === saved.id);
  const kept = all.filter(
    ({ projectId }) => work.isPrivileged || (work.restoring.isHome && projectId === saved.projectId),
  );
  const left = all.length - kept.length;
  return {
    kept,
    notes: left > 0 ? [`RBAC policies that shared it with single projects are left out: ${left}.`] : [],
  };
};

export const restorePolicies = async (
  work: NetworkRestore,
  tx: Transaction,
  network: NetworkRecord,
  saved: readonly RbacPolicyRecord[],
): Promise<void> => {
  if (saved.length === 0) return;
  const copies = saved.map((policy) => ({
    ...policy,
    ...newResource(tx, policy.projectId),
    networkId: network.id,
    isByAdmin: policy.isByAdmin && work.isPrivileged,
  }));
  for (const [projectId, own] of Map.groupBy(copies, (policy) => policy.projectId))
    await checkQuota(tx, projectId, { rbac_policy: own.length });
  await setPolicies(tx, network, [...(await policiesOf(tx, network)), ...copies]);
};
