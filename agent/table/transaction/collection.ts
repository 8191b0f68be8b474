/** The records of one table, found by id or by an index. An index holds whole copies, so a lookup is one range read. */
import { shardOf, shards } from './keys.ts';
import type { Key, Reader, Transaction } from './port.ts';

/** The values under which a record is found. Empty ones are left out. Part of the stored format. */
export type Indexes<R, Index extends string> = (
  record: R,
) => Record<Index, string | readonly string[] | false | null | undefined>;

/** Lists are in no particular order. */
export interface Collection<R, Index extends string> {
  get(reader: Reader, id: string): Promise<R | undefined>;
  find(reader: Reader, index: Index, value: string): Promise<R[]>;
  all(reader: Reader, inShards?: readonly string[]): Promise<R[]>;
  /** Undefined deletes. Returns the record that was there. */
  set(tx: Transaction, id: string, record: R | undefined): Promise<R | undefined>;
  /** Like `set`, for a caller that has read `old` in this transaction. */
  replace(tx: Transaction, id: string, old: R | undefined, record: R | undefined): void;
}

type Dated = { readonly id: string; readonly createdAtMs: number };

export const oldestFirst = (a: Dated, b: Dated): number =>
  a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1);

export const indexedCollection = <R, Index extends string>(
  table: string,
  indexesOf: Indexes<R, Index>,
): Collection<R, Index> => {
  const keysOf = (id: string, record: R | undefined): Key[] => {
    if (record === undefined) return [];
    const indexed = Object.entries<ReturnType<typeof indexesOf>[Index]>(indexesOf(record)).flatMap(
      ([index, values]) => [values || []].flat().map((value) => `${index}/${value}`),
    );
    return [shardOf(id), ...indexed].map((partition) => [table, partition, id]);
  };
  const get = (reader: Reader, id: string): Promise<R | undefined> => reader.get([table, shardOf(id), id]);
  const replace: Collection<R, Index>['replace'] = (tx, id, old, record) => {
    for (const key of keysOf(id, old)) tx.set(key, undefined);
    for (const key of keysOf(id, record)) tx.set(key, record);
  };

  return {
    get,
    replace,
    find: (reader, index, value) => reader.list(table, `${index}/${value}`),
    all: async (reader, inShards = shards) =>
      (await Promise.all(inShards.map((shard) => reader.list<R>(table, shard)))).flat(),
    async set(tx, id, record) {
      const old = await get(tx, id);
      replace(tx, id, old, record);
      return old;
    },
  };
};
