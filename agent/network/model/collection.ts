/** The resources of one kind. Each index holds whole copies of the records, so a lookup is one range read. */
import type { ShoalError } from '../../../proto/error.ts';
import type { ResourceKind } from '../../../proto/rest/network/bodies.ts';
import { shardOf, shards } from '../../table/transaction/keys.ts';
import { addUsage } from '../../table/transaction/usage.ts';
import { notFound } from '../errors.ts';
import type { Resource } from '../records.ts';
import type { Key, Reader, Transaction } from '../store/port.ts';

interface Schema<R, Index extends string> {
  readonly kind: ResourceKind;
  /** As in Neutron's error types: `SecurityGroup`. */
  readonly title: string;
  /** The values under which a record is found. Empty values are left out. */
  indexes(record: R): Record<Index, string | readonly string[] | false | null | undefined>;
  /** The networks, routers and security groups whose data plane depends on the record. */
  affects(record: R): readonly (string | false | undefined)[];
}

/** A field that is undefined stays as it is. */
export type Changes<R> = { readonly [Field in keyof R]?: R[Field] | undefined };

export const withChanges = <R extends object>(record: R, changes: Changes<NoInfer<R>>): R => ({
  ...record,
  ...Object.fromEntries(Object.entries(changes).filter(([, value]) => value !== undefined)),
});

/** Lists are sorted oldest first. */
export interface Collection<R extends Resource, Index extends string = never> {
  readonly kind: ResourceKind;
  missing(id: string): ShoalError;
  get(reader: Reader, id: string): Promise<R | undefined>;
  /** Throws NOT_FOUND. */
  require(reader: Reader, id: string): Promise<R>;
  /** Those that exist, in the order of `ids`. */
  getMany(reader: Reader, ids: readonly string[]): Promise<R[]>;
  find(reader: Reader, index: Index | 'project', value: string): Promise<R[]>;
  all(reader: Reader, inShards?: readonly string[]): Promise<R[]>;
  insert(tx: Transaction, record: R): Promise<R>;
  /** `record` must be the newest state in this transaction. The same holds for `delete`. */
  update(tx: Transaction, record: R, changes: Changes<R>): R;
  delete(tx: Transaction, record: R): Promise<void>;
}

export const oldestFirst = (a: Resource, b: Resource): number =>
  a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1);

export const collection = <R extends Resource, Index extends string>(
  schema: Schema<R, Index>,
): Collection<R, Index> => {
  const { kind, title } = schema;

  const keysOf = (record: R): Key[] => {
    const indexes = Object.entries({ project: record.projectId, ...schema.indexes(record) });
    const partitions = indexes.flatMap(([index, values]) =>
      [values || []].flat().map((value) => `${index}/${value}`),
    );
    return [shardOf(record.id), ...partitions].map((partition) => [kind, partition, record.id]);
  };
  const write = (tx: Transaction, record: R, value: R | undefined): void => {
    for (const key of keysOf(record)) tx.set(key, value);
    tx.announce(schema.affects(record).flatMap((id) => id || []));
  };
  const get = (reader: Reader, id: string): Promise<R | undefined> => reader.get([kind, shardOf(id), id]);
  const missing = (id: string): ShoalError =>
    notFound(`${title}NotFound`, `${title} ${id} could not be found.`);

  return {
    kind,
    missing,
    get,
    async require(reader, id) {
      const record = await get(reader, id);
      if (!record) throw missing(id);
      return record;
    },
    getMany: async (reader, ids) =>
      (await Promise.all(ids.map((id) => get(reader, id)))).filter((record) => record !== undefined),
    find: async (reader, index, value) =>
      (await reader.list<R>(kind, `${index}/${value}`)).toSorted(oldestFirst),
    all: async (reader, inShards = shards) =>
      (await Promise.all(inShards.map((shard) => reader.list<R>(kind, shard)))).flat().sort(oldestFirst),
    async insert(tx, record) {
      write(tx, record, record);
      await addUsage(tx, record.projectId, kind, 1);
      return record;
    },
    update(tx, record, changes) {
      const next = { ...withChanges(record, changes), revision: record.revision + 1, updatedAtMs: tx.nowMs };
      write(tx, record, undefined);
      write(tx, next, next);
      return next;
    },
    async delete(tx, record) {
      write(tx, record, undefined);
      await addUsage(tx, record.projectId, kind, -1);
    },
  };
};
