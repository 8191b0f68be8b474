/**
 * How often an account's containers and a container's objects may be written, as an operator may bound it. Each write
 * books its place on the line of time of what it writes and waits for it; a line that was idle lets some through at
 * once. A host counts what comes through itself: no message goes out for it, and a bound is a bound for each host.
 *
 * https://docs.openstack.org/swift/latest/ratelimit.html
 */

import { ShoalError } from '../../../proto/error.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { rateBufferMs, ratedMax, rateWaitMs } from '../limits.ts';
import type { Target, Use } from './access.ts';

/** Writes a second; absent: as many as come. */
export interface RateLimits {
  /** Containers of one account made, changed or deleted. */
  readonly account?: number | undefined;
  /** Objects of one container written or deleted. */
  readonly container?: number | undefined;
}

export interface Rates {
  readonly limits: RateLimits;
  /** Returns at the write's turn. Throws RATE_LIMITED at once where that is further off than `rateWaitMs`. */
  take(use: Use, target: Target): Promise<void>;
}

export const openRates = (
  { clock, timers }: Pick<Runtime, 'clock' | 'timers'>,
  currentLimits: () => RateLimits,
): Rates => {
  /** When the next write of each may begin. */
  const turns = boundedMap<string, number>(ratedMax);

  const book = (key: string, perSecond: number): number => {
    const nowMs = clock.monotonicMs();
    const turnMs = Math.max(turns.get(key) ?? 0, nowMs - rateBufferMs);
    const waitMs = Math.max(0, turnMs - nowMs);
    if (waitMs > rateWaitMs)
      throw new ShoalError('RATE_LIMITED', `Too many writes: the limit is ${perSecond} a second`);
    turns.set(key, turnMs + 1000 / perSecond);
    return waitMs;
  };

  return {
    get limits() {
      return currentLimits();
    },
    async take(use, { project, container }) {
      const limits = currentLimits();
      const perSecond =
        use === 'writeContainer' ? limits.account : use === 'writeObject' ? limits.container : undefined;
      if (perSecond === undefined) return;
      const key = use === 'writeContainer' ? project : `${project}/${container}`;
      const waitMs = book(key, perSecond);
      if (waitMs > 0) await timers.sleep(waitMs);
    },
  };
};
