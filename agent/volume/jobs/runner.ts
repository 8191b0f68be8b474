/** Runs Block Storage's jobs. An attempt that lost its job can damage nothing: see `../model/jobs.ts`. */
import type { ShoalError } from '../../../proto/error.ts';
import type { Disks } from '../../disk/port.ts';
import { type JobRules, openJobRunner, type Perform, type Runner } from '../../flow/job-runner.ts';
import { closeJob, recordFailure } from '../model/job-outcomes.ts';
import { cleanUpAfter, jobs, revokeAttempt } from '../model/jobs.ts';
import type { Job } from '../records.ts';

/** Transient errors are retried for about five minutes. */
const attemptsMax = 30;

/** A job that only frees something never gives up. */
const shouldRetry = ({ task, attemptCount }: Job, error: ShoalError): boolean =>
  task.kind === 'discard' || task.kind === 'export' || (error.retryable && attemptCount < attemptsMax);

const rulesFor = (disks: Pick<Disks, 'get'>): JobRules<Job> => ({
  name: 'volume',
  jobs,
  queueOf: ({ projectId }) => projectId,
  async mayClaim(tx, job) {
    if (job.task.kind === 'discard' && job.task.notBeforeMs > tx.nowMs) return false;
    await revokeAttempt(tx, job);
    return true;
  },
  async conclude(tx, job, outcome) {
    if (typeof outcome !== 'function' && shouldRetry(job, outcome))
      await jobs.set(tx, job.id, { ...job, attempt: null });
    else {
      await closeJob(tx, job);
      await (typeof outcome === 'function' ? outcome(tx) : recordFailure(tx, disks, job, outcome.message));
    }
  },
  cleanUp: cleanUpAfter,
});

export const openRunner = (
  parts: Parameters<typeof openJobRunner>[0] & { readonly disks: Pick<Disks, 'get'> },
  perform: Perform<Job>,
): Runner => openJobRunner(parts, rulesFor(parts.disks), perform);
