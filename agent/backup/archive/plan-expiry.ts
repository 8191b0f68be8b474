/** Which backups expire, and whether the target's answer is complete enough to delete anything. Pure. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { Retention } from '../../../proto/rest/cluster/backup-target.ts';
import type { Known } from './catalog.ts';
import { byNewest } from './lineage.ts';
import { type FoundBackup, readable } from './manifests.ts';
import { keptIds } from './retention.ts';

export interface Survey {
  /** What the target lists. */
  readonly found: readonly FoundBackup[];
  /** The catalog, with all of `found` that can be read. */
  readonly known: readonly Known[];
  readonly retention: Retention;
  readonly nowMs: number;
  readonly newestId: string | undefined;
  readonly damagedIds: readonly string[];
  /** Pinned, or held by a restore. */
  readonly protectedIds: readonly string[];
  readonly forgetIds: readonly string[];
}

export const forgetAdvice = (id: string): string =>
  `If it is lost for good, run "shoal backup prune --forget ${id}"`;

/**
 * The ids of the expired backups, oldest first. Throws DAMAGED or NOT_ACCEPTABLE if one that stays cannot be read, and
 * CONFLICT for one that may not be forgotten.
 */
export const planExpiry = (survey: Survey): string[] => {
  const { found, known, newestId, damagedIds, protectedIds, forgetIds } = survey;
  const readableIds = new Set(readable(found).map(({ id }) => id));
  const ids = new Set(
    [...known.toSorted(byNewest).reverse(), ...found].map(({ id }) => id).concat(newestId ?? []),
  );
  const isGood = (id: string): boolean => readableIds.has(id) && !damagedIds.includes(id);
  const refused = forgetIds.find((id) => !ids.has(id) || isGood(id) || protectedIds.includes(id));
  if (refused !== undefined)
    throw new ShoalError(
      'CONFLICT',
      `Cannot forget backup ${refused}: expected one of this target that is missing or damaged, and neither pinned nor being restored`,
    );

  const counted = known.filter(
    ({ id, isExpiring }) => !forgetIds.includes(id) && (readableIds.has(id) || !isExpiring),
  );
  const keptIf = (isDamaged: (id: string) => boolean): Set<string> =>
    keptIds(
      counted.map((backup) => ({ ...backup, isDamaged: isDamaged(backup.id) })),
      survey.retention,
      survey.nowMs,
    );
  const kept = new Set([
    // One that cannot be read now may turn out to be good or lost.
    ...keptIf((id) => damagedIds.includes(id)),
    ...keptIf((id) => !isGood(id)),
    // One that was never read has no known age.
    ...ids.difference(new Set(known.map(({ id }) => id))),
    ...found.filter(({ manifest }) => hasCode(manifest, 'NOT_ACCEPTABLE')).map(({ id }) => id),
    ...protectedIds,
    newestId,
  ]).difference(new Set(forgetIds));

  const unread = [...ids].find((id) => kept.has(id) && !readableIds.has(id));
  if (unread === undefined) return [...ids.difference(kept)];
  const error: unknown = found.find(({ id }) => id === unread)?.manifest;
  if (hasCode(error, 'NOT_ACCEPTABLE')) throw error;
  const why = hasCode(error, 'DAMAGED') ? error.message : `The target does not list backup ${unread}`;
  throw new ShoalError('DAMAGED', `${why}. ${forgetAdvice(unread)}`);
};
