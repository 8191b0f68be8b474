/** The clock that an agent's modules get. It shows the host's own time, or the majority's where the two disagree. */
import type { Clock } from '../../runtime/ports.ts';
import type { Knowledge } from './agreement.ts';
import { agreeWithinMs } from './limits.ts';

export interface ClusterClock extends Required<Clock> {
  /** The host's clock, right or wrong. */
  readonly own: Clock;
  /** `clock-watch.ts` alone writes it. Until then deletion is held. */
  known: Knowledge;
}

export const clusterClock = (own: Clock): ClusterClock => {
  const timeAt = (offsetMs: number | undefined): number | undefined =>
    offsetMs === undefined ? undefined : Math.floor(own.monotonicMs() + offsetMs);
  const majorityMs = (): number | undefined => timeAt(clock.known.majorityOffsetMs);
  const trustedMs = (): number => timeAt(clock.known.trustedOffsetMs) ?? 0;
  const agreedMs = (): number | undefined =>
    clock.known.hasMajority && !clock.known.gap ? majorityMs() : undefined;
  const wallMs = (): number => {
    const ownMs = own.wallMs();
    const othersMs = majorityMs() ?? ownMs;
    return Math.abs(ownMs - othersMs) <= agreeWithinMs ? ownMs : othersMs;
  };
  const clock: ClusterClock = {
    own,
    known: { atMs: own.monotonicMs(), hasMajority: false },
    wallMs,
    monotonicMs: () => own.monotonicMs(),
    agreement: {
      agreedMs,
      steadyMs: () => agreedMs() ?? (trustedMs() || wallMs()),
      earliestMs: () => agreedMs() ?? Math.min(wallMs(), trustedMs()),
      latestMs: () => Math.max(wallMs(), agreedMs() ?? trustedMs()),
    },
  };
  return clock;
};
