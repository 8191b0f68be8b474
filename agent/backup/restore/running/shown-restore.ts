/** A restore as the API and the journal show it. Pure. */
import type { RestoredItem, ShownRestore } from '../../../../proto/rest/cluster/backup-restore.ts';
import { restoreResult } from '../../../../proto/restore-result.ts';
import { failureText } from '../source/target-error.ts';
import type { ItemRow, Job, Restore } from './records.ts';

export const listedRestore = (restore: Restore, job: Job | undefined, isAdmin: boolean): ShownRestore => {
  const { id, kind, subject, as, projectId, backup, end } = restore;
  return {
    id,
    kind,
    name: subject.name || subject.id,
    as,
    ...(restore.sealed && { sealedAs: restore.sealed.purpose }),
    projectId,
    backup: backup.id,
    backupAtMs: backup.atMs,
    status: end?.status ?? (job?.attemptCount === 0 ? 'queued' : 'running'),
    startedAtMs: restore.createdAtMs,
    endedAtMs: end?.atMs ?? null,
    progress: (!end && job?.progress) || null,
    error: end?.failure ? { code: end.failure.code, message: failureText(end.failure, isAdmin) } : null,
    warnings: [...restore.warnings],
  };
};

/** With its items and their result. */
export const shownRestore = (
  restore: Restore,
  job: Job | undefined,
  rows: readonly ItemRow[],
  isAdmin: boolean,
): ShownRestore & Required<Pick<ShownRestore, 'result'>> => {
  // What a sealed copy had restored went with it.
  const isRemoved = restore.sealed && ['failed', 'cancelled'].includes(restore.end?.status ?? '');
  const items = rows
    .filter(({ failure }) => failure || !isRemoved)
    .map(
      ({ atMs: _, failure, ...item }): RestoredItem =>
        failure ? { ...item, notes: [failureText(failure, isAdmin)] } : item,
    );
  const shown = { ...listedRestore(restore, job, isAdmin), items };
  return { ...shown, result: restoreResult(shown) };
};
