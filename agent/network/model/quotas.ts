/** Quotas. Usage is counted in the transaction that creates or deletes a resource, so it is exact. */
import type { QuotaBody, ResourceKind } from '../../../proto/rest/network/bodies.ts';
import { shardOf, shards } from '../../table/transaction/keys.ts';
import { usageOf } from '../../table/transaction/usage.ts';
import { conflict, invalidInput } from '../errors.ts';
import type { Key, Reader, Transaction } from '../store/port.ts';

/** -1 is unlimited. There are no RBAC policies, but clients set all limits at once. */
type Limits = Readonly<Record<ResourceKind | 'rbac_policy', number>>;

export const defaultLimits: Limits = {
  network: 100,
  subnet: 100,
  subnetpool: 100,
  port: 500,
  router: 10,
  floatingip: 50,
  security_group: 10,
  security_group_rule: 100,
  rbac_policy: 10,
};

interface QuotaRecord {
  readonly projectId: string;
  readonly limits: Partial<Limits>;
}

const quotaKey = (projectId: string): Key => ['quota', shardOf(projectId), projectId];

export const limitsOf = async (reader: Reader, projectId: string): Promise<Limits> => ({
  ...defaultLimits,
  ...(await reader.get<QuotaRecord>(quotaKey(projectId)))?.limits,
});

/** Throws CONFLICT unless the project may have `count` more. */
export const checkQuota = async (
  reader: Reader,
  projectId: string,
  kind: ResourceKind,
  count = 1,
): Promise<void> => {
  const [{ [kind]: limit }, used] = await Promise.all([
    limitsOf(reader, projectId),
    usageOf(reader, projectId, kind),
  ]);
  if (limit >= 0 && used + count > limit)
    throw conflict('OverQuota', `Quota exceeded for resources: ['${kind}']. The limit is ${limit}.`);
};

export const listQuotas = async (reader: Reader): Promise<QuotaRecord[]> =>
  (await Promise.all(shards.map((shard) => reader.list<QuotaRecord>('quota', shard)))).flat();

export const setLimits = async (tx: Transaction, projectId: string, body: QuotaBody): Promise<Limits> => {
  const { force, check_limit, ...limits } = body;
  for (const [kind, limit] of check_limit && !force ? Object.entries(limits) : []) {
    const used = await usageOf(tx, projectId, kind);
    if (limit >= 0 && limit < used)
      throw invalidInput(`the ${kind} limit ${limit} is below the ${used} in use`);
  }
  const current = await tx.get<QuotaRecord>(quotaKey(projectId));
  tx.set(quotaKey(projectId), { projectId, limits: { ...current?.limits, ...limits } });
  return limitsOf(tx, projectId);
};

export const hasLimits = async (reader: Reader, projectId: string): Promise<boolean> =>
  (await reader.get(quotaKey(projectId))) !== undefined;

export const resetLimits = (tx: Transaction, projectId: string): void =>
  tx.set(quotaKey(projectId), undefined);
