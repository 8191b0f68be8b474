/** Which hosts may restart together. Pure. */
import type { HostId } from '../../../proto/ids.ts';
import type { Without } from '../loss/without.ts';

/** A bad release that gets past the first host then reaches no more than a tenth of the cluster at once. */
const hostsPerRestart = 10;

export const batchSizeMax = (hostCount: number): number => Math.ceil(hostCount / hostsPerRestart);

/**
 * Takes the candidates in order, and skips each that would stop something together with the others. A quorum that can spare
 * none, as in a cluster of two, still lets its hosts go one at a time: there is no other way to upgrade them.
 */
export const planBatch = (
  candidates: readonly HostId[],
  without: Without,
  down: readonly HostId[],
  sizeMax: number,
): HostId[] => {
  const away = new Set(down);
  const batch: HostId[] = [];
  const cannotSpare = (host: HostId): boolean =>
    without((other) => other === host || away.has(other)).stopped.some(
      ({ hosts }) => hosts.includes(host) && hosts.some((other) => away.has(other)),
    );
  for (const host of candidates) {
    if (batch.length === sizeMax) break;
    if (cannotSpare(host)) continue;
    batch.push(host);
    away.add(host);
  }
  return batch;
};
