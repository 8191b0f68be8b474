/** Neutron's quotas. A counter is a kind of resource. */

import type { QuotaBody, ResourceKind } from '../../../proto/rest/network/bodies.ts';
import { shardOf, shards } from '../../table/transaction/keys.ts';
import { projectQuotas } from '../../table/transaction/quotas.ts';
import { usageOf } from '../../table/transaction/usage.ts';
import { conflict, invalidInput } from '../errors.ts';
import type { Reader, Transaction } from '../store/port.ts';

/** -1 is unlimited. */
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

export const { limitsOf, setLimits, hasLimits, resetLimits, checkQuota } = projectQuotas<
  Limits,
  string,
  QuotaRecord
>({
  builtIn: defaultLimits,
  keyOf: (projectId) => ['quota', shardOf(projectId), projectId],
  toRow: (limits, projectId) => ({ projectId, limits }),
  fromRow: ({ limits }) => limits,
  overQuota: (kind, limit) =>
    conflict('OverQuota', `Quota exceeded for resources: ['${kind}']. The limit is ${limit}.`),
});

export const listQuotas = async (reader: Reader): Promise<QuotaRecord[]> =>
  (await Promise.all(shards.map((shard) => reader.list<QuotaRecord>('quota', shard)))).flat();

export const updateQuota = async (tx: Transaction, projectId: string, body: QuotaBody): Promise<Limits> => {
  const { force, check_limit, ...limits } = body;
  for (const [kind, limit] of check_limit && !force ? Object.entries(limits) : []) {
    const used = await usageOf(tx, projectId, kind);
    if (limit >= 0 && limit < used)
      throw invalidInput(`the ${kind} limit ${limit} is below the ${used} in use`);
  }
  await setLimits(tx, projectId, limits);
  return limitsOf(tx, projectId);
};
