/** Which backups stay. Their order is that of their lineage, and their times only say which day each belongs to. */
import type { Retention } from '../../../proto/rest/cluster/backup-target.ts';
import { dayMs, hourMs } from '../../../proto/units.ts';
import { byNewest, type Position } from './lineage.ts';

export interface Dated extends Position {
  readonly id: string;
  readonly isScheduled: boolean;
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
      .slice(0, retention[rule])
      .flatMap((period) => period.slice(0, 1)),
  );

/** Without those that a wrong clock has put into the future, or before an earlier backup. */
const wellDated = (newestFirst: readonly Dated[], nowMs: number): Dated[] => {
  const found: Dated[] = [];
  for (const backup of newestFirst.toReversed())
    if (backup.atMs <= nowMs + hourMs && backup.atMs >= (found.at(-1)?.atMs ?? 0)) found.push(backup);
  return found.reverse();
};

/** What manual runs would push out: the day's other manual backups, and what the schedule alone would keep. */
const sparedByManualRuns = (newestFirst: readonly Dated[], retention: Retention, nowMs: number): Dated[] => {
  const isRecent = ({ atMs }: Dated): boolean => Math.abs(nowMs - atMs) < dayMs;
  const keptDays = new Set(chosen(newestFirst, { ...retention, last: 0 }).map(periodOf.daily));
  const scheduled = newestFirst.filter(({ isScheduled }) => isScheduled);
  return [
    ...newestFirst.filter((backup) => !backup.isScheduled && retention.daily > 0 && isRecent(backup)),
    ...chosen(scheduled, retention).filter(
      (backup) => isRecent(backup) || keptDays.has(periodOf.daily(backup)),
    ),
  ];
};

/**
 * A backup that is damaged or wrongly dated stays as long as a good one would, but never in place of one. The newest always
 * stays, and so does the newest that is good and complete.
 */
export const keptIds = (
  backups: readonly Dated[],
  retention: Retention,
  nowMs = Number.POSITIVE_INFINITY,
): Set<string> => {
  const all = backups.toSorted(byNewest);
  const good = all.filter(({ isDamaged }) => !isDamaged);
  const kept = [all, good].flatMap((some) => [
    ...some.slice(0, 1),
    ...some.filter(({ isComplete }) => isComplete).slice(0, 1),
    ...chosen(some, retention),
    ...chosen(wellDated(some, nowMs), { ...retention, last: 0 }),
    ...sparedByManualRuns(some, retention, nowMs),
  ]);
  return new Set(kept.map(({ id }) => id));
};
