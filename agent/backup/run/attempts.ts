/** Runs one attempt at a job, and reports its progress in the job's record meanwhile. */
import { ShoalError } from '../../../proto/error.ts';
import type { Perform } from '../../flow/job-runner.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import { progressEveryMs } from './limits.ts';
import type { TaskParts } from './parts.ts';
import { type Job, jobs, states } from './records.ts';
import { performTask } from './tasks.ts';

/** An attempt's id is never used again, so once this is false it stays so. */
export const holdsJob = async (reader: Reader, jobId: string, attemptId: string): Promise<boolean> =>
  (await jobs.get(reader, jobId))?.attempt?.id === attemptId;

export const performAttempts =
  (parts: TaskParts): Perform<Job> =>
  async (job, attemptId, signal) => {
    const { runtime, store } = parts;
    const { targetId, runId } = job;
    const lost = (): ShoalError =>
      new ShoalError('ABORTED', `Backup ${runId} has gone on without this attempt`);
    const state = await states.get(store.reader(), targetId);
    const run = state?.current;
    if (!state || !run?.jobIds.includes(job.id)) throw lost();

    let sentBytes = (): number => 0;
    let steps = 0;
    let reported = { bytes: 0, steps: 0 };
    const record = async (tx: Transaction, bytes: number): Promise<void> => {
      const now = await jobs.get(tx, job.id);
      if (now?.attempt?.id !== attemptId) return;
      const failing = bytes > 0 ? null : now.failing;
      await jobs.set(tx, job.id, {
        ...now,
        sentBytes: job.sentBytes + bytes,
        progressAtMs: tx.nowMs,
        failing,
      });
    };
    const report = async (): Promise<void> => {
      const now = { bytes: sentBytes(), steps };
      if (now.bytes === reported.bytes && now.steps === reported.steps) return;
      await store.transact(job.id, (tx) => record(tx, now.bytes));
      reported = now;
    };
    const reporter = startReconciler(
      { runtime, reconcile: report },
      { name: 'backup progress', periodMs: progressEveryMs, firstAfterMs: progressEveryMs },
    );
    try {
      const changes = await performTask(parts, {
        ...{ id: attemptId, targetId, runId, job, state, run, signal },
        async requireHeld() {
          if (!(await holdsJob(store.reader(), job.id, attemptId))) throw lost();
        },
        countBytes(count) {
          sentBytes = count;
        },
        step: () => void steps++,
      });
      return async (tx) => {
        await record(tx, sentBytes());
        const now = await states.get(tx, targetId);
        if (now?.current) states.save(tx, { ...now, current: { ...now.current, ...changes } });
      };
    } catch (error) {
      if (sentBytes() > reported.bytes)
        await report().catch(reportUnexpected(parts.runtime, 'record the progress of a backup'));
      throw error;
    } finally {
      await reporter.stop();
    }
  };
