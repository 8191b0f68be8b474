/**
 * Runs jobs. The host that stores a job starts on it at once. Each host also watches its share of all jobs, and takes
 * over those that make no progress. A wrong guess only costs time, because only the attempt that holds a job can
 * store its result. Watching a shard is a duty, which a host passes on when a job keeps failing there.
 * See "Work that survives a crash" in docs/ARCHITECTURE.md.
 */
import { asShoalError, hasCode, type ShoalError } from '../../proto/error.ts';
import { type HostId, newUuid } from '../../proto/ids.ts';
import { openDuty } from '../membership/duty.ts';
import { dutyFailuresMax } from '../membership/limits.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import type { Collection } from '../table/transaction/collection.ts';
import { shardOf } from '../table/transaction/keys.ts';
import { ownShards } from '../table/transaction/own-shards.ts';
import type { Store, Transaction } from '../table/transaction/port.ts';

/** How often a host renews its attempts, and looks at the jobs of others. */
const periodMs = 5_000;
/** An attempt on a reachable host is taken over when it was not renewed for this long. */
const leaseMs = 30_000;
/** Abandoned transactions block nobody, so they are swept only once a minute. */
const periodsPerSweep = 12;

/** Stores the result of an attempt. It runs only if the attempt still holds the job. */
export type Commit = (tx: Transaction) => Promise<unknown>;
export type Perform<Job> = (job: Job, attemptId: string, signal: AbortSignal) => Promise<Commit>;

/** The fields of a job's record that the runner reads and writes. */
export interface JobRecord {
  readonly id: string;
  readonly task: { readonly kind: string };
  /** Null while no host works on it. That host raises `beat` to show that it is alive. */
  readonly attempt: { readonly id: string; readonly hostId: HostId; readonly beat: number } | null;
  readonly attemptCount: number;
}

/** What a service decides about its jobs. */
export interface JobRules<Job extends JobRecord> {
  /** For the log, such as `volume`. */
  readonly name: string;
  readonly jobs: Pick<Collection<Job, never>, 'get' | 'set' | 'all'>;
  /** The queue of the transaction that ends an attempt. */
  queueOf(job: Job): string;
  /** Runs in the transaction that claims the job, which may still have an attempt. False leaves the job as it is. */
  mayClaim(tx: Transaction, job: Job): Promise<boolean>;
  /** The attempt still holds the job. Delete the job, or store it without an attempt to have it tried again. */
  conclude(tx: Transaction, job: Job, outcome: Commit | ShoalError): Promise<void>;
  /** Runs at the end of every attempt, also of one that has lost its job. */
  cleanUp?(tx: Transaction, job: Job, attemptId: string): Promise<void>;
}

export interface Runner {
  /** Starts on a job that no host has. */
  launch(id: string): void;
  /** Resolves when this host does not work on the job, or after `timeoutMs`. */
  idle(id: string, timeoutMs?: number): Promise<void>;
  /** Starts watching the jobs of other hosts. */
  start(): void;
  stop(): Promise<void>;
}

const unclaimed = 'unclaimed';
const progressOf = ({ attempt }: JobRecord): string =>
  attempt ? `${attempt.id}/${attempt.beat}` : unclaimed;

export const openJobRunner = <Job extends JobRecord>(
  {
    runtime,
    members,
    store,
  }: { readonly runtime: Runtime; readonly members: Members; readonly store: Store },
  rules: JobRules<Job>,
  perform: Perform<Job>,
): Runner => {
  const { name, jobs } = rules;
  const { clock, timers, log } = runtime;
  const stopping = new AbortController();
  const running = new Map<string, Promise<void>>();
  let watcher: Reconciler | undefined;
  let sightings = new Map<string, { readonly progress: string; readonly sinceMs: number }>();
  let periods = 0;

  const dutyOf = (shard: string): string => `${name} jobs ${shard}`;
  /** An unfit host neither claims nor renews a job that another host watches. */
  const isRelievedOf = (id: string): boolean =>
    members.get(members.self)?.fitness?.isUnfit === true && !ownShards(members, dutyOf).includes(shardOf(id));

  const claim = (id: string, progress: string, attemptId: string): Promise<Job | undefined> =>
    store.transact(id, async (tx) => {
      const job = await jobs.get(tx, id);
      if (!job || progressOf(job) !== progress) return undefined;
      if (!(await rules.mayClaim(tx, job))) return undefined;
      const claimed = {
        ...job,
        attempt: { id: attemptId, hostId: members.self, beat: 0 },
        attemptCount: job.attemptCount + 1,
      };
      await jobs.set(tx, id, claimed);
      return claimed;
    });

  /** Aborts `ended` when the job is no longer this attempt's. */
  const keepRenewing = (id: string, attemptId: string, ended: AbortController): Reconciler => {
    const renew = async (tx: Transaction): Promise<boolean> => {
      const job = await jobs.get(tx, id);
      if (job?.attempt?.id !== attemptId) return false;
      if (isRelievedOf(id)) return true;
      await jobs.set(tx, id, { ...job, attempt: { ...job.attempt, beat: job.attempt.beat + 1 } });
      return true;
    };
    const reconcile = async (): Promise<void> => {
      if (
        (await store
          .transact(id, renew)
          .catch(reportUnexpected(runtime, 'renew the lease of a job', 'DISK_FULL'))) === false
      )
        ended.abort();
    };
    return startReconciler({ runtime, reconcile }, { name: `${name} job`, periodMs, firstAfterMs: periodMs });
  };

  const conclude = async (
    tx: Transaction,
    job: Job,
    attemptId: string,
    outcome: Commit | ShoalError,
  ): Promise<void> => {
    if ((await jobs.get(tx, job.id))?.attempt?.id === attemptId) await rules.conclude(tx, job, outcome);
    await rules.cleanUp?.(tx, job, attemptId);
  };

  const run = async (id: string, progress: string): Promise<void> => {
    const attemptId = newUuid();
    const job = await claim(id, progress, attemptId);
    if (!job) return;
    const ended = new AbortController();
    const renewal = keepRenewing(id, attemptId, ended);
    const signal = AbortSignal.any([ended.signal, stopping.signal]);
    const outcome = await perform(job, attemptId, signal).catch((error: unknown) => {
      if (signal.aborted || hasCode(error, 'BUSY')) return asShoalError(error);
      log.warn(`A ${name} job failed`, { id, kind: job.task.kind, error: String(error) });
      if (job.attemptCount % dutyFailuresMax === 0)
        openDuty({ runtime, members }, { name: dutyOf(shardOf(id)) }).passOn();
      return asShoalError(error);
    });
    void renewal.stop();
    ended.abort();
    if (!stopping.signal.aborted)
      await store.transact(rules.queueOf(job), (tx) => conclude(tx, job, attemptId, outcome));
  };

  const launch = (id: string, progress = unclaimed): void => {
    if (stopping.signal.aborted || isRelievedOf(id)) return;
    const done: Promise<void> = run(id, progress)
      .catch((error: unknown) => log.warn(`A ${name} job is left for later`, { id, error: String(error) }))
      .finally(() => running.get(id) === done && running.delete(id));
    running.set(id, done);
  };

  const waitAtMost = async (timeoutMs: number, work: Promise<unknown> | undefined): Promise<void> => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = timers.after(timeoutMs, resolve);
    await Promise.race([promise, work]).finally(cancel);
  };

  const isStalled = ({ attempt }: Job, unchangedMs: number): boolean => {
    const isWorkedOn = attempt && attempt.hostId !== members.self && members.isReachable(attempt.hostId);
    return unchangedMs >= (isWorkedOn ? leaseMs : periodMs);
  };

  const reconcile = async (): Promise<void> => {
    const shards = ownShards(members, dutyOf);
    const before = sightings;
    const found = await jobs.all(store.reader(), shards);
    sightings = new Map();
    for (const job of found.filter(({ id }) => !running.has(id))) {
      const progress = progressOf(job);
      const last = before.get(job.id);
      const sinceMs = last?.progress === progress ? last.sinceMs : clock.monotonicMs();
      if (isStalled(job, clock.monotonicMs() - sinceMs)) launch(job.id, progress);
      else sightings.set(job.id, { progress, sinceMs });
    }
    if (++periods % periodsPerSweep === 0) for (const shard of shards) await store.sweep(shard);
  };

  return {
    launch: (id) => launch(id),
    idle: async (id, timeoutMs) =>
      timeoutMs === undefined ? running.get(id) : waitAtMost(timeoutMs, running.get(id)),
    start() {
      watcher ??= startReconciler({ runtime, reconcile }, { name: `${name} jobs`, periodMs });
    },
    async stop() {
      stopping.abort();
      await waitAtMost(periodMs, Promise.all([watcher?.stop(), ...running.values()]));
    },
  };
};
