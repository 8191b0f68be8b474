/**
 * One attempt at a transaction, with optimistic concurrency control: buffer the writes, lock the written cells, check
 * that nothing that was read has changed, then commit with one compare-and-set.
 */
import { mapLimit } from '../../base/map-limit.ts';
import type { Chance, Runtime } from '../../runtime/ports.ts';
import { type Cells, type Contender, parallelOperationsMax, type Version } from './cells.ts';
import { keyText, memoize, uniqueKeys } from './keys.ts';
import type { Key, Transaction } from './port.ts';

type Partition = readonly [table: string, partitionKey: string];
type Versions = ReadonlyMap<string, Version>;

const areSame = (a: Versions, b: Versions): boolean =>
  a.size === b.size && [...a].every(([sortKey, { writer }]) => b.get(sortKey)?.writer === writer);

export class Attempt implements Transaction, Contender {
  readonly id: string;
  readonly startedAtMs: number;
  readonly nowMs: number;
  readonly chance: Chance;
  readonly announced = new Set<string>();
  /** The keys that others changed after this attempt read them. */
  readonly staleKeys: Key[] = [];
  private readonly cells: Cells;
  private readonly reads: { key: Key; version: Version | null }[] = [];
  private readonly scans: { partition: Partition; versions: Versions }[] = [];
  private readonly writes = new Map<string, { key: Key; value: unknown }>();
  private lockedKeys: readonly Key[] = [];

  constructor({ clock, chance }: Runtime, cells: Cells, startedAtMs: number) {
    this.id = Buffer.from(chance.bytes(12)).toString('base64url');
    this.startedAtMs = startedAtMs;
    this.nowMs = clock.wallMs();
    this.chance = chance;
    this.cells = cells;
  }

  get hasWrites(): boolean {
    return this.writes.size > 0;
  }

  async get<Value>(key: Key): Promise<Value | undefined> {
    return (this.writes.get(keyText(key)) ?? (await this.readOnce(key)))?.value as Value | undefined;
  }

  async list<Value>(table: string, partitionKey: string): Promise<Value[]> {
    const rows = new Map<string, { value: unknown }>(await this.scanOnce([table, partitionKey]));
    for (const { key, value } of this.writes.values())
      if (key[0] === table && key[1] === partitionKey) rows.set(key[2], { value });
    return [...rows.values()].map(({ value }) => value as Value).filter((value) => value !== undefined);
  }

  set(key: Key, value: unknown): void {
    this.writes.set(keyText(key), { key, value });
  }

  announce(ids: readonly string[]): void {
    for (const id of ids) this.announced.add(id);
  }

  /** Puts an intent on each key. Returns false if the attempt was aborted before. */
  async lock(keys: readonly Key[]): Promise<boolean> {
    if (keys.length === 0) return true;
    const isFirst = this.lockedKeys.length === 0;
    this.lockedKeys = uniqueKeys([...this.lockedKeys, ...keys]);
    if (isFirst) await this.cells.begin(this, this.lockedKeys);
    else if ((await this.cells.amend(this.id, { keys: this.lockedKeys }))?.state !== 'pending') return false;
    await mapLimit(keys, parallelOperationsMax, (key) => this.putIntent(key));
    return true;
  }

  /** Is everything that was read still current? */
  async validate(): Promise<boolean> {
    const [scansHold] = await Promise.all([
      mapLimit([...this.scans], parallelOperationsMax, async ({ partition, versions }) =>
        areSame(versions, await this.scan(partition)),
      ),
      mapLimit([...this.reads], parallelOperationsMax, async ({ key, version }) => {
        if ((await this.read(key))?.writer !== version?.writer) this.staleKeys.push(key);
      }),
    ]);
    return this.staleKeys.length === 0 && scansHold.every(Boolean);
  }

  /** Returns false after a conflict, which changes nothing. */
  async commit(): Promise<boolean> {
    const written = [...this.writes.values()].map(({ key }) => key);
    if (!(await this.lock(written)) || !(await this.validate())) return false;
    return (
      !this.hasWrites || (await this.cells.amend(this.id, { state: 'committed' }))?.state === 'committed'
    );
  }

  async unlock(): Promise<void> {
    if (this.lockedKeys.length > 0) await this.cells.finish(this.id, this.lockedKeys);
  }

  private async putIntent(key: Key): Promise<void> {
    const write = this.writes.get(keyText(key));
    const written = write?.value === undefined ? null : { writer: this.id, value: write.value };
    for (;;) {
      const cell = await this.cells.change(key, (current) => {
        if (current?.intent && current.intent.transactionId !== this.id) return current;
        const committed = current?.committed ?? null;
        return { committed, intent: { transactionId: this.id, next: write ? written : committed } };
      });
      if (cell?.intent?.transactionId === this.id) return;
      await this.cells.unlocked(key, cell, this);
    }
  }

  private async read(key: Key): Promise<Version | null> {
    return this.cells.unlocked(key, await this.cells.get(key), this);
  }

  private async scan(partition: Partition): Promise<Versions> {
    const versions = new Map<string, Version>();
    for (const { sortKey, row } of await this.cells.list(...partition)) {
      const version = await this.cells.unlocked([...partition, sortKey], row, this);
      if (version) versions.set(sortKey, version);
    }
    return versions;
  }

  private readonly readOnce = memoize(async (key: Key) => {
    const version = await this.read(key);
    this.reads.push({ key, version });
    return version;
  });

  private readonly scanOnce = memoize(async (partition: Partition) => {
    const versions = await this.scan(partition);
    this.scans.push({ partition, versions });
    return versions;
  });
}
