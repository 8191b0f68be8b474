/** What is known of the state of each target's backups: one register for each target, under its id. */
import type { Verification } from '../../proto/rest/cluster/backup-target.ts';
import type { Tables } from '../table/port.ts';
import type { Manifest } from './archive/port.ts';

const partition = 'check';
const backupIdsMax = 500;
const pageRows = 100;

export interface Check {
  /** The last backup that this cluster committed. */
  readonly newestId?: string;
  /** The last one. Its host renews it while it runs. */
  readonly verification?: Verification & { readonly renewedAtMs: number };
  readonly intactIds?: readonly string[];
  readonly damagedIds?: readonly string[];
  readonly damageFoundAtMs?: number;
  /** Until a backup that started later is complete, or this one or the newest one verifies. */
  readonly damage?: { readonly backupId: string; readonly error: string } | undefined;
}

const including = (ids: readonly string[] | undefined, id: string): string[] =>
  [...without(ids, id), id].slice(-backupIdsMax);
const without = (ids: readonly string[] | undefined, id: string): string[] =>
  ids?.filter((other) => other !== id) ?? [];

export const withDamage = (check: Check, backupId: string, error: string, nowMs: number): Check => ({
  ...check,
  intactIds: without(check.intactIds, backupId),
  damagedIds: including(check.damagedIds, backupId),
  damageFoundAtMs: Math.max(nowMs, check.damageFoundAtMs ?? 0),
  damage: { backupId, error },
});

export const withIntact = (check: Check, backupId: string): Check => ({
  ...check,
  intactIds: including(check.intactIds, backupId),
  damagedIds: without(check.damagedIds, backupId),
  damage: [check.damage?.backupId, check.newestId].includes(backupId) ? undefined : check.damage,
});

export const withCommit = (check: Check, { id, startedAtMs }: Manifest): Check => ({
  ...check,
  newestId: id,
  damage: startedAtMs > (check.damageFoundAtMs ?? 0) ? undefined : check.damage,
});

export interface Checks {
  get(targetId: string): Promise<Check>;
  /** `next` is pure. */
  change(targetId: string, next: (current: Check) => Check): Promise<Check>;
  /** By target id. */
  all(): Promise<Map<string, Check>>;
  delete(targetId: string): Promise<unknown>;
}

/** `damageChanged` is awaited after a change that health must show. */
export const openChecks = (tables: Tables, damageChanged: () => Promise<unknown>): Checks => {
  const records = tables.registers<Check>({ name: 'backup-check', wide: 6 });
  return {
    get: async (targetId) => (await records.get(partition, targetId)) ?? {},
    async change(targetId, next) {
      let before: Check | undefined;
      const after = await records.change(partition, targetId, (current = {}) => {
        before ??= current;
        return next(current);
      });
      if (before?.damage?.backupId !== after?.damage?.backupId) await damageChanged();
      return after ?? {};
    },
    all: async () =>
      new Map(
        (await records.range(partition, { limit: pageRows })).entries.map(({ sortKey, row }) => [
          sortKey,
          row,
        ]),
      ),
    delete: (targetId) => records.change(partition, targetId, () => undefined),
  };
};
