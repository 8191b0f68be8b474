/** Sets of prefixes of one IP version, for subnet pools. */
import { byFirstAddress, contains, overlaps, type Prefix, prefixAt } from './ip.ts';

/** The fewest prefixes that cover the same addresses, in order. */
export const mergePrefixes = (prefixes: readonly Prefix[]): Prefix[] => {
  const merged: Prefix[] = [];
  const add = (prefix: Prefix): void => {
    const previous = merged.at(-1);
    if (previous && contains(previous, prefix)) return;
    const parent = prefixAt(prefix.version, prefix.first, Math.max(0, prefix.length - 1));
    if (previous?.length === prefix.length && previous.first === parent.first) {
      merged.pop();
      add(parent);
    } else merged.push(prefix);
  };
  for (const prefix of prefixes.toSorted(byFirstAddress)) add(prefix);
  return merged;
};

/** The first prefix of that length in the pool that overlaps nothing taken. */
export const findFreePrefix = (
  pool: readonly Prefix[],
  taken: readonly Prefix[],
  length: number,
): Prefix | undefined => {
  const obstacles = taken.toSorted(byFirstAddress);
  for (const area of pool) {
    let candidate: Prefix | undefined = prefixAt(area.version, area.first, length);
    for (const obstacle of obstacles) {
      if (!candidate || !overlaps(candidate, obstacle)) continue;
      const { last }: { last: bigint } = obstacle.last > candidate.last ? obstacle : candidate;
      candidate = last < area.last ? prefixAt(area.version, last + 1n, length) : undefined;
    }
    if (candidate && contains(area, candidate)) return candidate;
  }
  return undefined;
};
