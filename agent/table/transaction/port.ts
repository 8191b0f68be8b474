/** Serializable transactions over several registers. See docs/design/network-records.md. */

import type { Chance } from '../../runtime/ports.ts';
import type { ReadOptions } from '../port.ts';

export type Key<Table extends string = string> = readonly [
  table: Table,
  partitionKey: string,
  sortKey: string,
];

/** Sees only committed values, and reads each key or partition once. Outside a transaction it is not a snapshot. */
export interface Reader<Table extends string = string> {
  get<Value>(key: Key<Table>): Promise<Value | undefined>;
  /** In no particular order. */
  list<Value>(table: Table, partitionKey: string): Promise<Value[]>;
}

/** Sees its own writes. */
export interface Transaction<Table extends string = string> extends Reader<Table> {
  readonly nowMs: number;
  readonly chance: Chance;
  /** Undefined deletes. */
  set(key: Key<Table>, value: unknown): void;
  /** Ids that the store passes to its `announce` hook after the commit. */
  announce(ids: readonly string[]): void;
}

export interface Store<Table extends string = string> {
  /** The options apply to its lists. */
  reader(options?: ReadOptions): Reader<Table>;
  /**
   * Applies all writes of `work` or none. `work` may run several times, so it must have no other effects.
   * Transactions with the same `queue` are likely to conflict, so this host runs them one at a time.
   * After QUORUM_MISSED the outcome is unknown; after CONTENDED or an error of `work` nothing has changed.
   */
  transact<Result>(queue: string, work: (tx: Transaction<Table>) => Promise<Result>): Promise<Result>;
  /** The committed values of a partition, for background work: a few at a time, with pauses. Not a snapshot. */
  walk<Value>(table: Table, partitionKey: string, signal?: AbortSignal): AsyncIterable<Value>;
  /** Changes with a partition's values, at the latest when their transaction has finished. Undefined while its owners differ. */
  digest(table: Table, partitionKey: string): Promise<string | undefined>;
  /** Finishes or undoes the transactions of a shard that their hosts abandoned. */
  sweep(shard: string): Promise<void>;
}

/** Part of the stored format: each table is stored as `NAME.TABLE`. A transaction stays within one store. */
export interface StoreSchema<Table extends string = string> {
  readonly name: string;
  readonly tableNames: readonly Table[];
}
