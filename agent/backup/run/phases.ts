/**
 * How a run moves on. Each step is part of a transaction, which also stores the jobs that follow.
 *
 *   plan --> capture --> records --> send --> commit --> cleanup
 *     '---------'-----------'---------'---------'-----------^  failed or cancelled
 */

import { isDeepStrictEqual } from 'node:util';
import { ShoalError } from '../../../proto/error.ts';
import type { RunPhase } from '../../../proto/rest/cluster/backup-run.ts';
import { andMore } from '../../../proto/shortened.ts';
import type { Members } from '../../membership/port.ts';
import type { Transaction } from '../../table/transaction/port.ts';
import type { Target } from '../port.ts';
import { endedRunsMax, jobsAtOnce, jobsPerHost } from './limits.ts';
import { jobs, openJobsOf, type Run, states, type TargetState } from './records.ts';
import { keyPrefixes, type Units } from './units.ts';

const phases: readonly RunPhase[] = ['plan', 'capture', 'records', 'send', 'commit', 'cleanup'];
/** These phases have a job for each unit whose key starts like this. The others have one job. */
const unitPrefixes: Partial<Record<RunPhase, string>> = {
  capture: keyPrefixes.server,
  records: keyPrefixes.records,
  send: 'data/',
};

/** Announced beside the ids of new jobs, followed by the target's id, when a run has ended. */
export const endedPrefix = 'ended:';

export interface PhaseParts {
  readonly units: Pick<Units, 'keysAfter'>;
  readonly members: Pick<Members, 'list'>;
}

/** Such as `20261226-163212-9f3c`. Ids sort by time. */
const newRunId = (tx: Transaction): string => {
  const time = new Date(tx.nowMs).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-');
  return `${time}-${Math.floor(tx.chance.random() * 0x1000000)
    .toString(16)
    .padStart(6, '0')}`;
};

const newRun = (id: string, isScheduled: boolean, nowMs: number): Run => ({
  ...{ id, isScheduled, status: 'running', phase: 'plan' },
  ...{ startedAtMs: nowMs, phaseAtMs: nowMs, progressAtMs: nowMs, endedAtMs: null },
  ...{ jobIds: [], jobCount: 0, cursor: null, hasBase: false, unitCount: 0, unitsDone: 0, sentBytes: 0 },
  ...{ error: null, problems: [], problemCount: 0, notes: [] },
});

export const newState = ({ id, name }: Pick<Target, 'id' | 'name'>): TargetState => ({
  ...{ targetId: id, targetName: name, isRemoved: false, current: null, queuedId: null, ended: [] },
  ...{ base: null, failedRunId: null, lastSuccess: null, failures: null },
});

/** Why the run does not count as a success. */
export const failureText = ({ status, error, problems, problemCount }: Run): string | undefined => {
  if (status === 'failed') return error?.message;
  if (status !== 'incomplete') return undefined;
  const named = problems.slice(0, 3).map(({ text }) => text);
  return `The backup is incomplete. ${andMore(named, problemCount).join('; ')}`;
};

const enqueue = async (
  tx: Transaction,
  targetId: string,
  run: Run,
  keys: readonly string[],
): Promise<Run> => {
  const added = keys.map((key, index) => ({
    ...{ id: `${run.id}-${run.jobCount + index}`, targetId, runId: run.id, task: { kind: run.phase, key } },
    ...{ attempt: null, attemptCount: 0, sentBytes: 0, progressAtMs: tx.nowMs, failing: null },
  }));
  await Promise.all(added.map((job) => jobs.set(tx, job.id, job)));
  const ids = added.map(({ id }) => id);
  tx.announce(ids);
  return {
    ...run,
    jobIds: [...run.jobIds, ...ids],
    jobCount: run.jobCount + ids.length,
    cursor: keys.at(-1) ?? run.cursor,
  };
};

const start = async (
  tx: Transaction,
  state: TargetState,
  id: string,
  isScheduled: boolean,
  more: Partial<Run> = {},
): Promise<void> => {
  const current = await enqueue(tx, state.targetId, { ...newRun(id, isScheduled, tx.nowMs), ...more }, ['']);
  states.save(tx, { ...state, current, queuedId: null });
};

/** Returns the id of the run that answers the request. */
export const requestRun = async (
  tx: Transaction,
  state: TargetState,
  isScheduled: boolean,
): Promise<string> => {
  const { current } = state;
  if (!current) {
    const id = newRunId(tx);
    await start(tx, state, id, isScheduled);
    return id;
  }
  // Who asks for a backup does not know of the schedule's, which may be older than the data that they want saved.
  if (current.status === 'running' && !current.isScheduled && !current.handOver) return current.id;
  const queuedId = state.queuedId ?? newRunId(tx);
  states.save(tx, { ...state, queuedId });
  return queuedId;
};

/** The run for this step of a hand-over, which starts as soon as no other is under way. Undefined until it has an outcome. */
export const handOverRun = async (
  tx: Transaction,
  state: TargetState,
  handOver: NonNullable<Run['handOver']>,
): Promise<Run | undefined> => {
  const own = [state.current, ...state.ended].find((run) => isDeepStrictEqual(run?.handOver, handOver));
  if (!own && !state.current) await start(tx, state, newRunId(tx), false, { handOver });
  return own && own.status !== 'running' ? own : undefined;
};

/** Records the outcome, which `run.status` has, and starts the cleanup. */
const beginCleanup = async (tx: Transaction, state: TargetState, run: Run): Promise<void> => {
  const { id, status, startedAtMs, phase } = run;
  const text = failureText(run);
  const hasSent = phase === 'send' || phase === 'commit';
  states.save(tx, {
    ...state,
    ...((status === 'succeeded' || status === 'incomplete') && {
      base: { id, startedAtMs },
      failedRunId: null,
      ...(!run.isQuick && { listedAtMs: startedAtMs }),
    }),
    ...(status === 'failed' && hasSent && { failedRunId: id }),
    ...(status === 'succeeded' && { lastSuccess: { startedAtMs, endedAtMs: tx.nowMs }, failures: null }),
    ...(text && { failures: { count: (state.failures?.count ?? 0) + 1, text } }),
    current: await enqueue(tx, state.targetId, { ...run, phase: 'cleanup', progressAtMs: tx.nowMs }, ['']),
  });
};

/** Starts a run that only prunes, or joins one. Returns its id. Throws CONFLICT during another run. */
export const requestPrune = async (
  tx: Transaction,
  state: TargetState,
  forgetIds: readonly string[],
): Promise<string> => {
  const { current, targetName } = state;
  if (current?.pruneOnly && forgetIds.every((id) => current.pruneOnly?.forgetIds.includes(id)))
    return current.id;
  if (current)
    throw new ShoalError(
      'CONFLICT',
      `Cannot prune "${targetName}" during run ${current.id}. Wait for it, or stop it with "shoal backup cancel"`,
    );
  const run = newRun(newRunId(tx), false, tx.nowMs);
  await beginCleanup(tx, state, { ...run, status: 'cancelled', pruneOnly: { forgetIds } });
  return run.id;
};

const end = async (tx: Transaction, state: TargetState, run: Run): Promise<void> => {
  if (state.isRemoved) return states.delete(tx, state.targetId);
  const last = { ...run, endedAtMs: tx.nowMs };
  // The newest run's notes say why space is not given back, and a later prune knows that better.
  const next = run.pruneOnly
    ? {
        ...state,
        lastPrune: last,
        ended: state.ended.map((each, index) => (index === 0 ? { ...each, notes: run.notes } : each)),
      }
    : { ...state, ended: [last, ...state.ended].slice(0, endedRunsMax) };
  if (!run.pruneOnly) tx.announce([endedPrefix + state.targetId]);
  if (state.queuedId) await start(tx, next, state.queuedId, false);
  else states.save(tx, { ...next, current: null });
};

/** Stores the run after one of its jobs has ended, with jobs for the next units or the next phase. */
export const advance = async (
  parts: PhaseParts,
  tx: Transaction,
  state: TargetState,
  now: Run,
): Promise<void> => {
  const { targetId } = state;
  const width = Math.max(jobsAtOnce.min, Math.min(jobsAtOnce.max, jobsPerHost * parts.members.list().length));
  const nextKeys = async ({ id, phase, cursor, jobIds }: Run): Promise<string[]> => {
    const prefix = unitPrefixes[phase];
    if (!prefix) return cursor === null ? [''] : [];
    const free = width - jobIds.length;
    return free > 0 ? parts.units.keysAfter({ targetId, runId: id }, prefix, cursor, free) : [];
  };
  for (let run = now; ;) {
    run = await enqueue(tx, targetId, run, await nextKeys(run));
    if (run.jobIds.length > 0) return states.save(tx, { ...state, current: run });
    const phase = phases[phases.indexOf(run.phase) + 1];
    if (!phase) return end(tx, state, run);
    if (phase === 'cleanup') return beginCleanup(tx, state, run);
    run = { ...run, phase, phaseAtMs: tx.nowMs, cursor: null };
  }
};

/** Their attempts notice at their next renewal. */
const dropJobs = async (tx: Transaction, run: Run): Promise<Run> => {
  const open = await openJobsOf(tx, run);
  await Promise.all(open.map(({ id }) => jobs.set(tx, id, undefined)));
  return { ...run, jobIds: [], sentBytes: open.reduce((sum, job) => sum + job.sentBytes, run.sentBytes) };
};

/** Fails the run with the error, or cancels it without one. One that is cleaning up keeps its outcome, and ends. */
export const stopRun = async (
  tx: Transaction,
  state: TargetState,
  current: Run,
  error: Run['error'],
): Promise<void> => {
  const run = await dropJobs(tx, current);
  if (run.phase === 'cleanup')
    return end(tx, state, {
      ...run,
      notes: [`The cleanup did not finish: ${error?.message ?? 'it was cancelled'}`],
    });
  await beginCleanup(tx, state, { ...run, status: error ? 'failed' : 'cancelled', error });
};

/** Starts a cleanup that keeps nothing. */
export const forgetTarget = async (tx: Transaction, state: TargetState): Promise<void> => {
  const run = state.current ? await dropJobs(tx, state.current) : newRun(newRunId(tx), false, tx.nowMs);
  const removed = { ...state, isRemoved: true, queuedId: null, base: null, failedRunId: null };
  await beginCleanup(tx, removed, { ...run, status: 'cancelled' });
};
