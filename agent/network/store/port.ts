/** Serializable transactions over several registers. See docs/design/network-records.md. */
import type { Chance } from '../../runtime/ports.ts';

export const tableNames = [
  'network',
  'subnet',
  'subnetpool',
  'port',
  'router',
  'floatingip',
  'security_group',
  'security_group_rule',
  'address-block',
  'mac',
  'segment',
  'quota',
  'usage',
  'default-group',
  'auto-topology',
  'host',
] as const;

export type TableName = (typeof tableNames)[number];
export type Key = readonly [table: TableName, partitionKey: string, sortKey: string];

/** Sees only committed values, and reads each key or partition once. Outside a transaction it is not a snapshot. */
export interface Reader {
  get<Value>(key: Key): Promise<Value | undefined>;
  /** In no particular order. */
  list<Value>(table: TableName, partitionKey: string): Promise<Value[]>;
}

/** Sees its own writes. */
export interface Transaction extends Reader {
  readonly nowMs: number;
  readonly chance: Chance;
  /** Undefined deletes. */
  set(key: Key, value: unknown): void;
  /** Ids to announce to the data planes after the commit. */
  announce(ids: readonly string[]): void;
}

export interface Store {
  reader(): Reader;
  /**
   * Applies all writes of `work` or none. `work` may run several times, so it must have no other effects.
   * Transactions with the same `queue` are likely to conflict, so this host runs them one at a time.
   * After QUORUM_MISSED the outcome is unknown; after CONTENDED or an error of `work` nothing has changed.
   */
  transact<Result>(queue: string, work: (tx: Transaction) => Promise<Result>): Promise<Result>;
  /** Finishes or undoes the transactions of a shard that their hosts abandoned. */
  sweep(shard: string): Promise<void>;
}
