/** Quotas. They are checked in the transaction that counts the usage, so parallel requests cannot exceed them. */
import { ShoalError } from '../../../proto/error.ts';
import type { Key, Reader, Transaction } from '../../table/transaction/port.ts';
import { addUsage, usageOf } from '../../table/transaction/usage.ts';

/** By resource, or by `RESOURCE/TYPE_ID` for one volume type. In limits, -1 or no entry is unlimited. */
export type Amounts = Readonly<Record<string, number>>;

/** Ten times Cinder's, because volumes are thin. There are no groups, but clients expect their limit. */
export const builtInLimits: Amounts = {
  volumes: 100,
  snapshots: 100,
  gigabytes: 10_000,
  per_volume_gigabytes: -1,
  backups: 100,
  backup_gigabytes: 10_000,
  groups: 10,
};

export const perTypeResources = ['volumes', 'snapshots', 'gigabytes'] as const;

/** A null project stands for the defaults. */
const limitsKey = (projectId: string | null): Key => [
  'quota',
  projectId === null ? 'default' : `project/${projectId}`,
  'limits',
];

export const limitsOf = async (reader: Reader, projectId: string | null): Promise<Amounts> => {
  const [defaults, own] = await Promise.all(
    [null, projectId].map((id) => reader.get<Amounts>(limitsKey(id))),
  );
  return { ...builtInLimits, ...defaults, ...own };
};

export const setLimits = async (tx: Transaction, projectId: string | null, limits: Amounts): Promise<void> =>
  tx.set(limitsKey(projectId), { ...(await tx.get<Amounts>(limitsKey(projectId))), ...limits });

export const hasLimits = async (reader: Reader, projectId: string): Promise<boolean> =>
  (await reader.get(limitsKey(projectId))) !== undefined;

export const resetLimits = (tx: Transaction, projectId: string): void =>
  tx.set(limitsKey(projectId), undefined);

const overQuota = (counter: string, requested: number, limit: number, used: number): ShoalError => {
  const [resource = '', typeId] = counter.split('/');
  const scope = typeId ? ` for volume type ${typeId}` : '';
  const title = { volumes: 'Volume', snapshots: 'Snapshot', backups: 'Backup' }[resource];
  return new ShoalError(
    'TOO_LARGE',
    title
      ? `${title}LimitExceeded: Maximum number of ${resource} allowed (${limit}) exceeded${scope}.`
      : `VolumeSizeExceedsAvailableQuota: Requested ${requested}G exceeds the ${resource} quota${scope}. The quota is ${limit}G and ${used}G has been consumed.`,
  );
};

/** Adds to the project's usage. Throws TOO_LARGE if a counter rises above its limit. */
export const charge = async (tx: Transaction, projectId: string, amounts: Amounts): Promise<void> => {
  const changed = Object.entries(amounts).filter(([, amount]) => amount !== 0);
  const [limits, ...used] = await Promise.all([
    changed.some(([, amount]) => amount > 0) ? limitsOf(tx, projectId) : ({} as Amounts),
    ...changed.map(([counter]) => usageOf(tx, projectId, counter)),
  ]);
  for (const [index, [counter, amount]] of changed.entries()) {
    const [limit, before] = [limits[counter] ?? -1, used[index] ?? 0];
    if (amount > 0 && limit >= 0 && before + amount > limit) throw overQuota(counter, amount, limit, before);
    await addUsage(tx, projectId, counter, amount);
  }
};

export const checkVolumeSize = async (reader: Reader, projectId: string, sizeGib: number): Promise<void> => {
  const limit = (await limitsOf(reader, projectId)).per_volume_gigabytes ?? -1;
  if (limit >= 0 && sizeGib > limit)
    throw new ShoalError(
      'TOO_LARGE',
      `VolumeSizeExceedsLimit: Requested volume size ${sizeGib}G is larger than the maximum allowed limit ${limit}G.`,
    );
};
