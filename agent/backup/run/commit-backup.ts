/** Writes a run's manifest, which names whatever the run could not take. */
import type { PartRef } from '../archive/port.ts';
import type { Target } from '../port.ts';
import { problemLengthMax, problemsMax } from './limits.ts';
import type { Attempt, TaskParts } from './parts.ts';
import type { Problem, Run } from './records.ts';
import { atTarget } from './target-errors.ts';
import { describeResource, keyOf, type Unit, type UnitResult } from './units.ts';

/** The last backup, unless it has gone from the target or something there was found damaged since. */
export const reliableBaseOf = async (
  { archives }: TaskParts,
  { state: { base }, run }: Attempt,
  target: Target,
): Promise<string | undefined> =>
  base && run.hasBase && (await archives.damageFoundAtMs(target)) < base.startedAtMs ? base.id : undefined;

const problemsOf = (
  { resource, result }: Unit,
  run: Run,
): { readonly texts: string[]; readonly count: number } => {
  const what = describeResource(resource);
  if (result && !result.carriedFrom) {
    const { names = [], count = 0 } = result.lost ?? {};
    return { texts: names.map((name) => `Cannot back up ${name} in ${what}: its data is lost`), count };
  }
  const reason =
    run.problems.find(({ key }) => key === keyOf(resource))?.text ?? 'the agents have logged why';
  const copy = result ? ` (the backup has its copy from ${result.carriedFrom})` : '';
  return { texts: [`Cannot back up ${what}${copy}: ${reason}`], count: 1 };
};

export const commitBackup = async (
  parts: TaskParts,
  attempt: Attempt,
  target: Target,
): Promise<Partial<Run>> => {
  const { units } = parts;
  const { targetId, runId, run, signal } = attempt;
  const baseId = await reliableBaseOf(parts, attempt, target);

  /** Otherwise the retention would remove the last copy of a server whose host stays down. */
  const carryOver = async (key: string): Promise<UnitResult | undefined> => {
    const last =
      baseId === undefined ? undefined : (await units.get({ targetId, runId: baseId }, key))?.result;
    if (!baseId || !last?.parts.length) return undefined;
    await units.finish(attempt, key, { carriedFrom: baseId, ...last });
    return (await units.get(attempt, key))?.result;
  };

  const problems: Problem[] = [];
  let problemCount = 0;
  let totalBytes = 0;
  for await (const unit of units.walk(targetId, runId)) {
    signal.throwIfAborted();
    const key = keyOf(unit.resource);
    const result = unit.result ?? (await carryOver(key));
    const { texts, count } = problemsOf({ ...unit, ...(result && { result }) }, run);
    for (const text of texts.slice(0, problemsMax - problems.length))
      problems.push({ key, text: text.slice(0, 2 * problemLengthMax).toWellFormed() });
    problemCount += count;
    totalBytes += result?.totalBytes ?? 0;
  }

  async function* allParts(): AsyncGenerator<PartRef, void> {
    for await (const { result } of units.walk(targetId, runId)) yield* result?.parts ?? [];
    // The cleanup of a cancelled run deletes the units, which would make this list short.
    await attempt.requireHeld();
  }
  const others = problemCount > problems.length ? [`and ${problemCount - problems.length} more`] : [];
  const facts = {
    ...(await parts.clusterFacts()),
    ...{ id: runId, startedAtMs: run.startedAtMs, endedAtMs: parts.runtime.clock.wallMs() },
    ...{ warnings: [...problems.map(({ text }) => text), ...others], totalBytes, sentBytes: run.sentBytes },
  };
  const writer = await atTarget(parts.archives.writer(target, signal));
  attempt.countBytes(() => writer.sentBytes());
  await atTarget(writer.commit(facts, allParts()));
  return { status: problemCount > 0 ? 'incomplete' : 'succeeded', problems, problemCount };
};
