/** The checks of the index that no container's headers can make. Scrub runs them once in a pass. */
import { isSameLocation } from './chunk-index.ts';
import type { Usage } from './index-keys.ts';
import { dropLostEntries, recoverSingles } from './recover.ts';
import type { SurveyParts } from './survey.ts';

const isSameUsage = (a: Usage, b: Usage): boolean =>
  a.chunks === b.chunks && a.bytes === b.bytes && a.end === b.end && a.deadBytes === b.deadBytes;

/**
 * Counts the entries of each container. With the right count, the container's next survey notices an entry that has no
 * record. A container that changes meanwhile is left to the next pass.
 */
const auditUsages = async (parts: SurveyParts, signal: AbortSignal): Promise<number> => {
  const { index, copies } = parts;
  const before = new Map(index.usages);
  const counted = new Map<string, { chunks: number; bytes: number }>();
  let lost = 0;
  for await (const { name, location } of index.entries()) {
    signal.throwIfAborted();
    const count = counted.get(location.container) ?? { chunks: 0, bytes: 0 };
    count.chunks += 1;
    count.bytes += location.length;
    counted.set(location.container, count);
    if (!copies.homeOf.has(location.container) && isSameLocation(index.get(name), location)) lost += 1;
  }
  const wrong = [...before].flatMap(([container, usage]) => {
    const right = { ...usage, ...(counted.get(container) ?? { chunks: 0, bytes: 0 }) };
    return index.usages.get(container) === usage && !isSameUsage(usage, right)
      ? { container, usage, right }
      : [];
  });
  if (wrong.length > 0)
    await index.transact((writer) => {
      for (const { container, usage, right } of wrong)
        writer.update(container, (now) => (isSameUsage(now, usage) ? right : now));
    });
  if (lost > 0) await dropLostEntries(parts);
  return wrong.length + lost;
};

export const auditIndex = async (parts: SurveyParts, signal: AbortSignal): Promise<void> => {
  const { index, timers, log } = parts;
  const counts = await auditUsages(parts, signal);
  if (counts > 0) log.warn('counts of the chunk index were wrong, and are corrected', { counts });
  await recoverSingles(parts, () => timers.sleep(0, signal));
  const positions = await index.audit(signal);
  if (positions > 0) log.warn('digests of the chunk index were wrong, and are corrected', { positions });
};
