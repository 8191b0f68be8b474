/** Restores into the running cluster: this host's share of the jobs. */

import { briefResult } from '../../../../proto/copy-result.ts';
import { ShoalError } from '../../../../proto/error.ts';
import { secondMs } from '../../../../proto/units.ts';
import { type JobRules, openJobRunner, type Perform } from '../../../flow/job-runner.ts';
import { hideHostPaths } from '../../../http/host-paths.ts';
import { watchRecord } from '../../../membership/bulletin.ts';
import { type Reconciler, startReconciler } from '../../../runtime/reconciler.ts';
import { oldestFirst } from '../../../table/transaction/collection.ts';
import type { Reader } from '../../../table/transaction/port.ts';
import { runAttempt } from './attempt.ts';
import { attemptsPerHostMax } from './limits.ts';
import type { RestoreParts } from './parts.ts';
import { type Job, jobs, restores } from './records.ts';
import { shownRestore } from './shown-restore.ts';
import { claimKind } from './stage-disks.ts';

export interface Restores {
  start(): void;
  stop(): Promise<void>;
}

const nextOf = async (reader: Reader, projectId: string): Promise<Job | undefined> => {
  const all = (await jobs.find(reader, 'project', projectId)).sort(oldestFirst);
  // Clocks differ, so a later job may look older than the one that has begun.
  return (
    all.find(({ attemptCount, isCancelled, pending }) => attemptCount > 0 && (!isCancelled || pending)) ??
    all[0]
  );
};

export const openRestores = (parts: RestoreParts): Restores => {
  const { runtime, members, formats, records } = parts;
  const { store } = records;
  let attemptCount = 0;
  let watcher: Reconciler | undefined;

  const rules: JobRules<Job> = {
    name: 'restore',
    jobs,
    queueOf: ({ projectId }) => projectId,
    mayClaim: async (tx, job) =>
      attemptCount < attemptsPerHostMax &&
      ((job.isCancelled && !job.pending) || (await nextOf(tx, job.projectId))?.id === job.id),
    async conclude(tx, { id, projectId }, outcome) {
      const job = await jobs.get(tx, id);
      if (typeof outcome !== 'function') {
        const progress = {
          step: 'starting',
          doneBytes: 0,
          totalBytes: 0,
          ...job?.progress,
          waitingFor: hideHostPaths(outcome.message),
        };
        await jobs.set(
          tx,
          id,
          job && { ...job, attempt: null, progress, failureCount: job.failureCount + 1 },
        );
        return;
      }
      await outcome(tx);
      await jobs.set(tx, id, undefined);
      const next = await nextOf(tx, projectId);
      if (next?.attempt === null) tx.announce([next.id]);
    },
  };

  const perform: Perform<Job> = async (job, attemptId, signal) => {
    // Claims that race all see the same count.
    if (attemptCount >= attemptsPerHostMax)
      throw new ShoalError('BUSY', 'The host is busy with other restores');
    attemptCount++;
    try {
      const restore = await restores.get(store.reader(), job.id);
      if (!restore) return async () => {};
      const end = await runAttempt(parts, restore, job, attemptId, signal);
      const { result } = shownRestore({ ...restore, end }, undefined, await records.itemsOf(job.id), false);
      parts.journal.append({
        ...{ requestId: null, actor: null, action: 'backup.restored', target: restore.subject.id },
        outcome: result.isComplete ? 'done' : 'failed',
        detail: {
          restore: job.id,
          kind: restore.kind,
          project: restore.projectId,
          status: end.status,
          ...briefResult(result),
        },
      });
      return (tx) => restores.set(tx, job.id, { ...restore, end });
    } finally {
      attemptCount--;
    }
  };
  const runner = openJobRunner({ runtime, members, store }, rules, perform);

  const isUsed = async (): Promise<boolean> =>
    formats.has('backups') &&
    ((await parts.targets.list()).length > 0 ||
      (formats.has('sealedProjects') && (await jobs.find(store.reader(), 'flag', 'sealed')).length > 0));
  const periodMs = 10 * secondMs;
  const watch = watchRecord(members, { name: 'restores', periodMs, read: isUsed });

  /** A cluster that never had a target or a fork does not pay for watching jobs. */
  const reconcile = async (): Promise<void> => {
    if (!formats.has('backups')) return;
    isWatching ||=
      (watch.restMs(false) === 0 && (await isUsed())) ||
      (!hasLooked && (await jobs.all(store.reader())).length > 0);
    hasLooked = true;
    if (isWatching) runner.start();
  };
  let [isWatching, hasLooked] = [false, false];

  records.onReady((id) => {
    runner.start();
    runner.launch(id);
  });
  parts.content.judgeBy(claimKind, async ({ id }) => (await jobs.get(store.reader(), id)) !== undefined);

  return {
    start() {
      watcher ??= startReconciler({ runtime, reconcile }, { name: 'restores', periodMs });
    },
    async stop() {
      await watcher?.stop();
      await runner.stop();
    },
  };
};
