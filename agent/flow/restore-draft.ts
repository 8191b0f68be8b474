/**
 * The records of a backup in memory, before they are written to an empty cluster. They were read at different times,
 * so each service repairs its own here, builds its indexes and counters, and notes what it has changed.
 */
import type { RestoreNote } from '../../proto/restore.ts';
import type { Runtime } from '../runtime/ports.ts';
import { keyText } from '../table/transaction/keys.ts';
import type { Key, Transaction } from '../table/transaction/port.ts';

export interface DraftRow<Row> {
  readonly partitionKey: string;
  readonly sortKey: string;
  readonly row: Row;
}

export class RestoreDraft {
  readonly notes: RestoreNote[] = [];
  readonly runtime: Pick<Runtime, 'clock' | 'chance'>;
  private readonly tables = new Map<string, Map<string, DraftRow<unknown>>>();

  constructor(runtime: Pick<Runtime, 'clock' | 'chance'>) {
    this.runtime = runtime;
  }

  get<Row>(table: string, partitionKey: string, sortKey: string): Row | undefined {
    return this.tables.get(table)?.get(keyText([partitionKey, sortKey]))?.row as Row | undefined;
  }

  /** Undefined deletes. */
  set(table: string, partitionKey: string, sortKey: string, row: unknown): void {
    const rows = this.tables.get(table) ?? new Map();
    this.tables.set(table, rows);
    if (row === undefined) rows.delete(keyText([partitionKey, sortKey]));
    else rows.set(keyText([partitionKey, sortKey]), { partitionKey, sortKey, row });
  }

  list<Row>(table: string): DraftRow<Row>[] {
    return [...(this.tables.get(table)?.values() ?? [])] as DraftRow<Row>[];
  }

  /** Empties the table, for a caller that puts back what is to stay. */
  take<Row>(table: string): Row[] {
    const rows = this.list<Row>(table).map(({ row }) => row);
    this.tables.delete(table);
    return rows;
  }

  tableNames(): string[] {
    return [...this.tables.keys()];
  }

  /** Lets the code of a transactional store work on the draft. Its writes take effect at once. */
  transaction(store: string): Transaction {
    return {
      nowMs: this.runtime.clock.wallMs(),
      chance: this.runtime.chance,
      get: async <Value>([table, ...key]: Key) => this.get<Value>(`${store}.${table}`, ...key),
      list: async <Value>(table: string, partitionKey: string) =>
        this.list<Value>(`${store}.${table}`).flatMap((entry) =>
          entry.partitionKey === partitionKey ? [entry.row] : [],
        ),
      set: ([table, ...key], value) => this.set(`${store}.${table}`, ...key, value),
      announce() {},
    };
  }

  note(kind: RestoreNote['kind'], type: string, { id, name }: Named, text: string): void {
    this.notes.push({ kind, type, id, name: name || null, text });
  }

  /** For what had no data, or no backup is meant to hold. Other things that are missing make the restore fail. */
  leaveOut(type: string, { id, name }: Named, text: string): void {
    this.notes.push({ kind: 'missing', isLeftOut: true, type, id, name: name || null, text });
  }
}

interface Named {
  readonly id: string;
  readonly name?: string | null;
}
