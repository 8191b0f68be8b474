/**
 * The units of a run: one register for the cloud's records, and for each server, volume, bucket and lone snapshot. They are outside
 * the run's transactions, because there may be very many. Any attempt's result is valid, so the first one stays.
 */
import type { Tables } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { PartRef } from '../archive/port.ts';

export type Resource =
  | { readonly kind: 'records' }
  | {
      readonly kind: 'server' | 'volume' | 'bucket' | 'snapshot';
      readonly projectId: string;
      /** A bucket's is its name. */
      readonly id: string;
      readonly name: string | null;
    };

export interface UnitResult {
  /** At the target, with all that they need. None: the resource is gone, or has no data. */
  readonly parts: readonly PartRef[];
  readonly totalBytes: number;
  /** Of its disks. If the next run finds the same, it needs the same chunks. */
  readonly digest?: string;
  /** Of its `disks` part. If that is the same too, the next run sends nothing. */
  readonly recordDigest?: string;
  /** The first few rows that were left out because their data is lost, and their number. */
  readonly lost?: { readonly names: readonly string[]; readonly count: number };
  /** The first few things that its rows name, and that the backup does not hold. */
  readonly omissions?: readonly string[];
  /** This run could not take it. It lists the parts of that earlier run again, if there is one. */
  readonly isMissed?: true;
  readonly carriedFrom?: string;
}

export interface Unit {
  readonly runId: string;
  readonly resource: Resource;
  /** The server whose capture has its disks. */
  readonly capturedWith?: string;
  /** A bucket that was not chosen. The job of a bucket that refers to it sends it. */
  readonly isReferred?: true;
  readonly result?: UnitResult;
}

export const nothingToSave: UnitResult = { parts: [], totalBytes: 0 };

/** Keys sort in the order of the work: servers, volumes, buckets, lone snapshots. */
export const keyPrefixes = {
  server: 'data/1/',
  volume: 'data/2/',
  bucket: 'data/3/',
  snapshot: 'data/4/',
  records: 'records',
};

export const keyOf = (resource: Resource): string => {
  const prefix = keyPrefixes[resource.kind];
  if (resource.kind === 'records') return prefix;
  return resource.kind === 'bucket' ? `${prefix}${resource.projectId}/${resource.id}` : prefix + resource.id;
};

export const describeResource = (resource: Resource): string => {
  if (resource.kind === 'records') return "the cloud's records";
  const { kind, id, name, projectId } = resource;
  const label = kind === 'bucket' ? JSON.stringify(id) : name ? `${JSON.stringify(name)} (${id})` : id;
  return `${kind} ${label} of project ${projectId}`;
};

export interface RunRef {
  readonly targetId: string;
  readonly runId: string;
}

export interface Units {
  get(run: RunRef, key: string): Promise<Unit | undefined>;
  /** Creates the unit, or gives it the fields that it lacks. */
  add(run: RunRef, unit: Omit<Unit, 'runId'>): Promise<void>;
  /** Does nothing if the unit is gone or has a result. Resolves with the result that it has. */
  finish(run: RunRef, key: string, result: UnitResult): Promise<UnitResult | undefined>;
  keysAfter(run: RunRef, prefix: string, after: string | null, limit: number): Promise<string[]>;
  /** Without `runId`, of all the target's runs. */
  walk(targetId: string, runId?: string): AsyncIterable<Unit>;
  delete(targetId: string, unit: Unit): Promise<void>;
}

export const openUnits = (tables: Pick<Tables, 'registers'>): Units => {
  const table = tables.registers<Unit>({ name: 'backup-unit', wide: 6 });
  return {
    get: ({ targetId, runId }, key) => table.get(targetId, `${runId}/${key}`),
    async add({ targetId, runId }, unit) {
      await table.change(targetId, `${runId}/${keyOf(unit.resource)}`, (old) => ({ runId, ...unit, ...old }));
    },
    async finish({ targetId, runId }, key, result) {
      const unit = await table.change(targetId, `${runId}/${key}`, (old) =>
        old && !old.result ? { ...old, result } : old,
      );
      return unit?.result;
    },
    async keysAfter({ targetId, runId }, prefix, after, limit) {
      const range = { prefix: `${runId}/${prefix}`, limit, ...(after && { after: `${runId}/${after}` }) };
      return (await table.range(targetId, range)).entries.map(({ row }) => keyOf(row.resource));
    },
    async *walk(targetId, runId) {
      for await (const { row } of walkRows(table, targetId, {
        limit: 200,
        ...(runId && { prefix: `${runId}/` }),
      }))
        yield row;
    },
    async delete(targetId, { runId, resource }) {
      await table.change(targetId, `${runId}/${keyOf(resource)}`, () => undefined);
    },
  };
};
