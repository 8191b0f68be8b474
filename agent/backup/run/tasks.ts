/** The work of each phase of a run, outside any transaction. Each resolves with what it changes in the run's record. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { RunPhase } from '../../../proto/rest/cluster/backup-run.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { requireUnexposed } from '../exposed-targets.ts';
import { isBucketChosen, patternsOf, type Target } from '../port.ts';
import { throttledMsMax } from '../target/limits.ts';
import { captureServer } from './captures.ts';
import { cleanUp } from './clean-up.ts';
import { commitBackup } from './commit-backup.ts';
import { problemsMax } from './limits.ts';
import type { Attempt, TaskParts } from './parts.ts';
import type { Run } from './records.ts';
import { isQuick } from './schedule.ts';
import { sendUnit } from './send-unit.ts';
import { atTarget } from './target-errors.ts';
import { nothingToSave, type Resource, type Unit } from './units.ts';

const unitsAtOnce = 16;

type Task = (parts: TaskParts, attempt: Attempt, target: Target) => Promise<Partial<Run>>;

const plan: Task = async (parts, attempt, target) => {
  const { state, run, signal } = attempt;
  const archive = await atTarget(parts.archives.open(target, signal, throttledMsMax));
  await atTarget(parts.site.admit(run.handOver?.id, parts.archives.notices(target), signal));
  const findBase = async (id: string): Promise<boolean> =>
    archive.backup(parts.clusterId, id, signal).then(
      () => true,
      (error: unknown) => (hasCode(error, 'NOT_FOUND', 'DAMAGED') ? false : Promise.reject(error)),
    );
  const { base } = state;
  const isThere = base !== null && (await atTarget(findBase(base.id)));
  const isTrusted = isThere && (await parts.archives.damageFoundAtMs(target)) < base.startedAtMs;
  const quick = isTrusted && isQuick(run, state);
  if (!quick) await atTarget(parts.archives.checkObjects(target, signal));
  const hasBase = isThere && !(await parts.archives.isDamaged(target, base.id));

  const unmatched = new Set(target.buckets.filter((pattern) => pattern !== '*'));
  async function* resources(): AsyncGenerator<Resource, void> {
    yield { kind: 'records' };
    yield* parts.sources.list(signal);
    if (target.buckets.length === 0) return;
    for await (const { projectId, name } of parts.rows.buckets(signal)) {
      for (const pattern of patternsOf(projectId, name)) unmatched.delete(pattern);
      if (isBucketChosen(target, projectId, name)) yield { kind: 'bucket', projectId, id: name, name };
    }
  }
  const added = await mapLimit(
    resources(),
    unitsAtOnce,
    (resource) => parts.units.add(attempt, { resource }),
    signal,
  );
  const lineage = await atTarget(parts.archives.nextLineage(target, signal, quick));
  return {
    lineage,
    hasBase,
    isQuick: quick,
    unitCount: added.length,
    unmatched: [...unmatched].slice(0, problemsMax),
  };
};

const unitOf = async ({ units }: TaskParts, attempt: Attempt): Promise<Unit> => {
  const unit = await units.get(attempt, attempt.job.task.key);
  if (!unit) throw new ShoalError('ABORTED', `Backup ${attempt.runId} has ended`);
  return unit;
};

/** A resource that is gone, or was never built, is no failure. */
const unlessGone = async (
  parts: TaskParts,
  attempt: Attempt,
  { resource }: Unit,
  work: Promise<void>,
): Promise<void> => {
  try {
    await work;
  } catch (error) {
    const mayBeGone = resource.kind !== 'records' && resource.kind !== 'bucket' && !attempt.signal.aborted;
    if (!mayBeGone || (await parts.sources.hasData(resource))) throw error;
    await parts.units.finish(attempt, attempt.job.task.key, nothingToSave);
  }
};

const capture: Task = async (parts, attempt) => {
  const unit = await unitOf(parts, attempt);
  const { resource } = unit;
  if (resource.kind !== 'server' || unit.result) return {};
  const take = async (): Promise<void> => {
    const { server } = await captureServer(parts, attempt, resource.id);
    const volumes = server.volumes.map(
      ({ id, projectId, name }): Resource => ({ kind: 'volume', id, projectId, name }),
    );
    for (const each of [...volumes, resource])
      await parts.units.add(attempt, { resource: each, capturedWith: resource.id });
  };
  await unlessGone(parts, attempt, unit, take());
  return {};
};

const send: Task = async (parts, attempt, target) => {
  const unit = await unitOf(parts, attempt);
  // Capturing a server now would not give the instant that its volumes have.
  const isUncaptured = unit.resource.kind === 'server' && unit.capturedWith === undefined;
  if (!unit.result && !isUncaptured && !unit.isReferred)
    await unlessGone(parts, attempt, unit, sendUnit(parts, attempt, target, unit));
  return {};
};

const tasks: Record<Exclude<RunPhase, 'cleanup'>, Task> = {
  plan,
  capture,
  records: send,
  send,
  commit: commitBackup,
};

export const performTask = async (parts: TaskParts, attempt: Attempt): Promise<Partial<Run>> => {
  const { targetId, state, job } = attempt;
  const found = await parts.targets.get(state.targetName);
  const target = found?.id === targetId ? found : undefined;
  if (job.task.kind === 'cleanup') return cleanUp(parts, attempt, target);
  if (!target) throw new ShoalError('BUSY', `The backup target "${state.targetName}" was removed`);
  requireUnexposed(target);
  // What a hand-over left behind would be lost.
  const buckets = attempt.run.handOver ? [...target.buckets, '*'] : target.buckets;
  return tasks[job.task.kind](parts, attempt, { ...target, buckets });
};
