/** What the end of an attempt does to its job and its run. */
import type { ShoalError } from '../../../proto/error.ts';
import type { JobRules } from '../../flow/job-runner.ts';
import { outageMs, problemLengthMax, problemsMax, resourceAttemptsMin, resourceOutageMs } from './limits.ts';
import { advance, type PhaseParts, stopRun } from './phases.ts';
import { type Job, jobs, type Run, states } from './records.ts';
import { isTargetError } from './target-errors.ts';

/** Only one server, volume or bucket is affected, so the run goes on without it. */
const isResourceError = ({ task }: Job, error: ShoalError): boolean =>
  (task.kind === 'capture' || task.kind === 'send') && !isTargetError(error);

const shouldRetry = (run: Run, job: Job, error: ShoalError, nowMs: number): boolean => {
  const failingMs = nowMs - (job.failing?.sinceMs ?? nowMs);
  if (!error.retryable) return false;
  // Nothing is lost by stopping before the work or after it, and whoever waits learns the reason at once.
  if (isTargetError(error)) return run.phase !== 'plan' && run.phase !== 'cleanup' && failingMs < outageMs;
  if (run.phase === 'cleanup') return failingMs < resourceOutageMs;
  if (!isResourceError(job, error) || error.code === 'BUSY') return failingMs < outageMs;
  // The servers of a host that is down wait once, not one after the other.
  const waitedMs = run.phase === 'capture' ? nowMs - run.phaseAtMs : failingMs;
  return job.attemptCount < resourceAttemptsMin || waitedMs < resourceOutageMs;
};

export const jobRules = (parts: PhaseParts): JobRules<Job> => ({
  name: 'backup',
  jobs,
  queueOf: ({ targetId }) => targetId,
  mayClaim: async () => true,
  async conclude(tx, { id, targetId }, outcome) {
    if (typeof outcome === 'function') await outcome(tx);
    const [job, state] = await Promise.all([jobs.get(tx, id), states.get(tx, targetId)]);
    if (!job || !state?.current) return void (await jobs.set(tx, id, undefined));
    let run = state.current;
    if (typeof outcome !== 'function') {
      const message = outcome.message.slice(0, problemLengthMax).toWellFormed();
      if (state.isRemoved || shouldRetry(run, job, outcome, tx.nowMs)) {
        const failing = { sinceMs: job.failing?.sinceMs ?? tx.nowMs, message };
        return void (await jobs.set(tx, id, { ...job, attempt: null, failing }));
      }
      if (!isResourceError(job, outcome)) return stopRun(tx, state, run, { code: outcome.code, message });
      run = {
        ...run,
        problems: [...run.problems, { key: job.task.key, text: message }].slice(0, problemsMax),
      };
    }
    await jobs.set(tx, id, undefined);
    await advance(parts, tx, state, {
      ...run,
      jobIds: run.jobIds.filter((other) => other !== id),
      unitsDone: run.unitsDone + Number(run.phase === 'records' || run.phase === 'send'),
      sentBytes: run.sentBytes + job.sentBytes,
      progressAtMs: tx.nowMs,
    });
  },
});
