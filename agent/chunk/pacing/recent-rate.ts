/** The rate of some work over the last minute, for estimates of the time left. */
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Clock } from '../../runtime/ports.ts';

const windowMs = minuteMs;
const sampleMs = 5 * secondMs;

export interface RecentRate {
  /** Call it with 0 when work begins. Earlier attempts in a minute without any result then do not count. */
  add(amount: number): void;
  /** 0 if nothing was done in the last minute. */
  perSecond(): number;
}

export const recentRate = (clock: Pick<Clock, 'monotonicMs'>): RecentRate => {
  let samples: { readonly atMs: number; readonly total: number }[] = [];
  let total = 0;
  const recent = (nowMs: number) => samples.filter(({ atMs }) => nowMs - atMs <= windowMs);
  return {
    add(amount) {
      const atMs = clock.monotonicMs();
      if (amount === 0 && recent(atMs)[0]?.total === total) samples = [];
      if (atMs - (samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= sampleMs)
        samples = [...recent(atMs), { atMs, total }];
      total += amount;
    },
    perSecond() {
      const nowMs = clock.monotonicMs();
      const [first] = recent(nowMs);
      return first ? ((total - first.total) * secondMs) / Math.max(nowMs - first.atMs, 1) : 0;
    },
  };
};
