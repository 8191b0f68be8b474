/** Which backups stay. It counts backups, not time, so none expires while no new ones are made. */
import type { Retention } from '../../../proto/rest/cluster/backup-target.ts';
import { dayMs } from '../../../proto/units.ts';

export interface Dated {
  readonly id: string;
  readonly atMs: number;
  readonly isDamaged: boolean;
  /** Its run left nothing out. */
  readonly isComplete: boolean;
}

const periodOf: Readonly<Record<keyof Retention, (backup: Dated) => unknown>> = {
  last: ({ id }) => id,
  daily: ({ atMs }) => Math.floor(atMs / dayMs),
  // Weeks begin on Monday, and 1970 began on a Thursday.
  weekly: ({ atMs }) => Math.floor((atMs / dayMs + 3) / 7),
  monthly: ({ atMs }) => new Date(atMs).toISOString().slice(0, 7),
};

const chosen = (newestFirst: readonly Dated[], retention: Retention): Dated[] =>
  (Object.keys(periodOf) as (keyof Retention)[]).flatMap((rule) =>
    [...Map.groupBy(newestFirst, periodOf[rule]).values()]
      .slice(0, rule === 'last' ? Math.max(1, retention.last) : retention[rule])
      .flatMap((period) => period.slice(0, 1)),
  );

/** A damaged backup stays as long as a good one would, but never in place of one. The newest that is good and complete always stays. */
export const keptIds = (backups: readonly Dated[], retention: Retention): Set<string> => {
  const all = backups.toSorted((a, b) => b.atMs - a.atMs);
  const good = all.filter(({ isDamaged }) => !isDamaged);
  const lastWhole = good.filter(({ isComplete }) => isComplete).slice(0, 1);
  return new Set([...lastWhole, ...chosen(good, retention), ...chosen(all, retention)].map(({ id }) => id));
};
