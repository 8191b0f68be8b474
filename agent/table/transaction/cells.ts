/**
 * The registers under the transactions. A cell holds a committed version and at most one intent: the version that a
 * transaction wants to write, which also locks the cell. The transaction's record alone decides whether its intents count.
 *
 *   pending ──> committed ──> intents applied ──> record deleted
 *          └──> aborted ────> intents dropped ──> record deleted
 *
 * The record is written before the first intent and deleted after the last, so an intent without a record is void.
 * Any host may abort a pending transaction at any time; clocks only decide when that is worthwhile.
 */
import { mapLimit } from '../../base/map-limit.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Entry, ReadOptions, Registers, Tables } from '../port.ts';
import { batchRecords, paced } from '../rows/paced.ts';
import { walkRows } from '../rows/walk-rows.ts';
import { shardOf } from './keys.ts';
import type { Key, StoreSchema } from './port.ts';

/** Register operations that one transaction has in flight; they share messages and disk writes. */
export const parallelOperationsMax = 64;
const pageRows = 1_000;
/** How long to wait for a pending transaction before assuming that its host died. Large ones get longer. */
const lockWaitMs = 3_000;
const lockWaitPerKeyMs = 10;
/**
 * A waiter looks again after a share of the time that it has waited. The longer a queue, the older its waiters, so together
 * they ask no more often than a few would.
 */
const lockPoll = { minMs: 15, maxMs: 1_000, shareOfAge: 1 / 4 };
/** Twice the time for which a transaction is retried. */
const abandonedAfterMs = 60_000;

export interface Version {
  /** The id of the transaction that wrote it. */
  readonly writer: string;
  readonly value: unknown;
}

export interface Cell {
  readonly committed: Version | null;
  readonly intent: { readonly transactionId: string; readonly next: Version | null } | null;
}

export interface Contender {
  readonly id: string;
  /** The time of the first attempt. The older transaction wins a conflict. */
  readonly startedAtMs: number;
}

interface TransactionRecord extends Contender {
  readonly state: 'pending' | 'committed' | 'aborted';
  readonly keys: readonly Key[];
}

const isOlder = (a: Contender, b: Contender): boolean =>
  a.startedAtMs === b.startedAtMs ? a.id < b.id : a.startedAtMs < b.startedAtMs;

export class Cells {
  private readonly runtime: Runtime;
  private readonly tables: ReadonlyMap<string, Registers<Cell>>;
  private readonly records: Registers<TransactionRecord>;

  constructor(runtime: Runtime, tables: Tables, { name, tableNames }: StoreSchema) {
    this.runtime = runtime;
    this.tables = new Map(
      tableNames.map((table) => [table, tables.registers({ name: `${name}.${table}`, wide: 6 })]),
    );
    this.records = tables.registers({ name: `${name}.transaction`, wide: 6 });
  }

  get([table, partitionKey, sortKey]: Key): Promise<Cell | undefined> {
    return this.table(table).get(partitionKey, sortKey);
  }

  list(table: string, partitionKey: string, options?: ReadOptions): Promise<Entry<Cell>[]> {
    return Array.fromAsync(walkRows(this.table(table), partitionKey, { limit: pageRows, ...options }));
  }

  digest(table: string, partitionKey: string): Promise<string | undefined> {
    return this.table(table).digest(partitionKey);
  }

  async *walk(table: string, partitionKey: string, signal?: AbortSignal): AsyncGenerator<unknown, void> {
    const entries = walkRows(this.table(table), partitionKey, { limit: batchRecords });
    for await (const { sortKey, row } of paced(this.runtime.timers, entries, signal)) {
      const version = await this.visible([table, partitionKey, sortKey], row);
      if (version) yield version.value;
    }
  }

  change(key: Key, next: (cell: Cell | undefined) => Cell | undefined): Promise<Cell | undefined> {
    const [table, partitionKey, sortKey] = key;
    return this.table(table).change(partitionKey, sortKey, next);
  }

  /** The newest committed version of a cell that was just read. Never waits for a transaction. */
  async visible(key: Key, cell: Cell | undefined): Promise<Version | null> {
    if (!cell?.intent) return cell?.committed ?? null;
    const { transactionId, next } = cell.intent;
    const record = await this.records.get(shardOf(transactionId), transactionId);
    if (record) return record.state === 'committed' ? next : cell.committed;
    return (await this.settle(key, transactionId, false))?.committed ?? null;
  }

  /** The committed version of a cell once no other transaction has an intent on it. */
  async unlocked(key: Key, found: Cell | undefined, self: Contender): Promise<Version | null> {
    let cell = found;
    while (cell?.intent && cell.intent.transactionId !== self.id) {
      const { transactionId } = cell.intent;
      const record = await this.awaitDecision(transactionId, self);
      cell = await this.settle(key, transactionId, record?.state === 'committed');
    }
    return cell?.committed ?? null;
  }

  async begin({ id, startedAtMs }: Contender, keys: readonly Key[]): Promise<void> {
    await this.records.change(shardOf(id), id, () => ({ id, startedAtMs, state: 'pending', keys }));
  }

  /** Changes a record only while it is pending. Returns the record as it is afterwards. */
  amend(id: string, changes: Partial<TransactionRecord>): Promise<TransactionRecord | undefined> {
    return this.records.change(shardOf(id), id, (record) =>
      record?.state === 'pending' ? { ...record, ...changes } : record,
    );
  }

  /** Aborts the transaction unless it has committed, settles its intents and deletes its record. */
  async finish(id: string, knownKeys: readonly Key[] = []): Promise<void> {
    const record = await this.amend(id, { state: 'aborted' });
    await mapLimit(record?.keys ?? knownKeys, parallelOperationsMax, (key) =>
      this.settle(key, id, record?.state === 'committed'),
    );
    await this.records.change(shardOf(id), id, () => undefined);
  }

  async sweep(shard: string): Promise<void> {
    for await (const { row } of walkRows(this.records, shard, { limit: pageRows }))
      if (Math.abs(this.runtime.clock.wallMs() - row.startedAtMs) > abandonedAfterMs)
        await this.finish(row.id);
  }

  private table(name: string): Registers<Cell> {
    const table = this.tables.get(name);
    // No assertion: the name may come from a stored transaction of a newer release.
    if (!table) throw new Error(`table ${name} is not in the store's schema`);
    return table;
  }

  private settle(key: Key, transactionId: string, isCommitted: boolean): Promise<Cell | undefined> {
    return this.change(key, (cell) => {
      if (cell?.intent?.transactionId !== transactionId) return cell;
      const committed = isCommitted ? cell.intent.next : cell.committed;
      return committed ? { committed, intent: null } : undefined;
    });
  }

  /** Wound-wait: an older transaction aborts the lock holder and a younger one waits, so there is no deadlock. */
  private async awaitDecision(id: string, self: Contender): Promise<TransactionRecord | undefined> {
    const { clock, timers } = this.runtime;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const record = await this.records.get(shardOf(id), id);
      if (record?.state !== 'pending') return record;
      const isOverdue = clock.monotonicMs() - sinceMs > lockWaitMs + record.keys.length * lockWaitPerKeyMs;
      if (isOverdue || isOlder(self, record)) return this.amend(id, { state: 'aborted' });
      const ageMs = clock.wallMs() - self.startedAtMs;
      await timers.sleep(Math.min(Math.max(lockPoll.minMs, lockPoll.shareOfAge * ageMs), lockPoll.maxMs));
    }
  }
}
