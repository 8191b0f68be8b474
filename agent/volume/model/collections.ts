/** The kinds of resources, with their indexes and what each counts against the quotas. */
import { type Collection, type Indexes, indexedCollection } from '../../table/transaction/collection.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import type { Amounts } from '../../table/transaction/quotas.ts';
import { addUsage } from '../../table/transaction/usage.ts';
import { notFound } from '../errors.ts';
import type { Caller } from '../port.ts';
import type {
  BackupRecord,
  MessageRecord,
  Owned,
  Resource,
  SnapshotRecord,
  VolumeRecord,
} from '../records.ts';
import { checkMetadataSize } from './metadata.ts';
import { checkQuota } from './quotas.ts';

export interface Resources<R, Index extends string = never>
  extends Omit<Collection<R, Index | 'project'>, 'set' | 'replace'> {
  /** Throws NOT_FOUND, also for another project's. */
  require(reader: Reader, caller: Caller, id: string): Promise<R>;
  /** Inserts or replaces, and counts the difference. Throws TOO_LARGE over a quota. */
  save(tx: Transaction, record: R): Promise<R>;
  delete(tx: Transaction, id: string): Promise<void>;
  /** Inserts a record of a backup as it is, and counts it whatever the quota says. */
  restore(tx: Transaction, record: R): Promise<void>;
}

export const mayUse = (caller: Caller, { projectId }: Pick<Owned, 'projectId'>): boolean =>
  caller.isAdmin || caller.projectId === projectId;

/** Longer ids match nothing, and would exceed the store's limit for keys. */
export const isPossibleId = (id: string): boolean => /^[\w-]{1,64}$/.test(id);

const resources = <R extends Resource, Index extends string>(
  title: string,
  indexesOf: Indexes<R, Index>,
  usageOf: (record: R) => Amounts,
): Resources<R, Index> => {
  const { set, get, find, all } = indexedCollection<R, Index | 'project'>(title.toLowerCase(), (record) => ({
    ...indexesOf(record),
    project: record.projectId,
  }));
  const recount = async (tx: Transaction, old: R | undefined, next: R | undefined): Promise<void> => {
    const byProject = new Map<string, Record<string, number>>();
    for (const [record, sign] of [
      [next, 1],
      [old, -1],
    ] as const) {
      if (!record) continue;
      const sums = byProject.get(record.projectId) ?? {};
      for (const [counter, amount] of Object.entries(usageOf(record)))
        sums[counter] = (sums[counter] ?? 0) + sign * amount;
      byProject.set(record.projectId, sums);
    }
    for (const [projectId, sums] of byProject) {
      await checkQuota(tx, projectId, sums);
      await Promise.all(
        Object.entries(sums).map(([counter, amount]) => amount && addUsage(tx, projectId, counter, amount)),
      );
    }
  };
  return {
    get,
    find,
    all,
    async require(reader, caller, id) {
      const record = isPossibleId(id) ? await get(reader, id) : undefined;
      if (!record || !mayUse(caller, record)) throw notFound(title, id);
      return record;
    },
    async save(tx, record) {
      checkMetadataSize(record.metadata);
      const next = { ...record, updatedAtMs: tx.nowMs };
      await recount(tx, await set(tx, record.id, next), next);
      return next;
    },
    async restore(tx, record) {
      await set(tx, record.id, record);
      for (const [counter, amount] of Object.entries(usageOf(record)))
        await addUsage(tx, record.projectId, counter, amount);
    },
    delete: async (tx, id) => recount(tx, await set(tx, id, undefined), undefined),
  };
};

const typedUsage = (resource: string, { typeId, sizeGib }: VolumeRecord | SnapshotRecord): Amounts => ({
  [resource]: 1,
  gigabytes: sizeGib,
  [`${resource}/${typeId}`]: 1,
  [`gigabytes/${typeId}`]: sizeGib,
});

export const volumes = resources(
  'Volume',
  ({ attachment, transfer }: VolumeRecord) => ({
    attachment: attachment?.id,
    server: attachment?.owner === 'compute' && attachment.serverId,
    transfer: transfer?.id,
  }),
  (volume) => typedUsage('volumes', volume),
);

export const snapshots = resources(
  'Snapshot',
  ({ volumeId }: SnapshotRecord) => ({ volume: volumeId }),
  (snapshot) => typedUsage('snapshots', snapshot),
);

export const backups = resources(
  'Backup',
  ({ volumeId, parentId }: BackupRecord) => ({ volume: volumeId, parent: parentId }),
  ({ sizeGib }) => ({ backups: 1, backup_gigabytes: sizeGib }),
);

export const messages = indexedCollection('message', ({ projectId }: MessageRecord) => ({
  project: projectId,
}));
