/** The last job of a run: releases what no later run needs, in the cluster and at the target. */
import { mapLimit } from '../../base/map-limit.ts';
import type { Target } from '../port.ts';
import { captureOf } from './captures.ts';
import { captureKeepMs } from './limits.ts';
import type { Attempt, TaskParts } from './parts.ts';
import { atTarget } from './target-errors.ts';
import { keyOf, type Unit } from './units.ts';

const unitsAtOnce = 8;

/**
 * The captures of the last backup stay until the next. They keep the disks' cleaning from moving the sent blocks to new
 * packs, and keep the copies of local disks, which are only brought up to date.
 */
const releaseUnits = async (
  { units, captures }: TaskParts,
  attempt: Attempt,
  keepMs: number,
): Promise<void> => {
  const { targetId, state, signal } = attempt;
  const isKept = async ({ runId, resource }: Unit): Promise<boolean> => {
    if (runId === state.base?.id || runId === state.failedRunId) return true;
    const newer = state.base && (await units.get({ targetId, runId: state.base.id }, keyOf(resource)));
    return newer?.result?.carriedFrom === runId;
  };
  let failure: unknown;
  const tidy = async (unit: Unit): Promise<void> => {
    const capture = captureOf(unit);
    if (await isKept(unit)) {
      if (capture) await captures.keep(capture, keepMs, { isBase: true });
      return;
    }
    // An attempt that was presumed dead would take the units of a later run for old ones.
    await attempt.requireHeld();
    if (capture) await captures.release(capture);
    await units.delete(targetId, unit);
    attempt.step();
  };
  const tidyOrNote = (unit: Unit): Promise<void> =>
    tidy(unit).catch((error: unknown) => {
      failure ??= error;
    });
  await mapLimit(units.walk(targetId), unitsAtOnce, tidyOrNote, signal);
  if (failure) throw failure;
};

/** Resolves with the reasons why space at the target was not given back. */
export const cleanUp = async (
  parts: TaskParts,
  attempt: Attempt,
  target: Target | undefined,
): Promise<readonly string[]> => {
  const { run, state, signal } = attempt;
  // What a failed run has sent is in no manifest, so pruning would delete it. Only a full target is worth that.
  const shouldPrune = state.base?.id === run.id || run.error?.code === 'DISK_FULL';
  const releasing = releaseUnits(parts, attempt, captureKeepMs + (target?.everyMs ?? 0));
  const pruning =
    target && shouldPrune
      ? atTarget(parts.archives.prune(target, { signal, mayDelete: attempt.requireHeld }))
      : undefined;
  await Promise.allSettled([releasing, pruning]);
  await releasing;
  return (await pruning)?.warnings.slice(0, 3) ?? [];
};
