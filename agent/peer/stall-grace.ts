/**
 * A host whose own timers are late is overloaded: answers may be waiting unread, and the other hosts may be as slow. Giving up
 * on a connection then only adds a handshake to the load, and that can keep a whole cluster overloaded. So it waits longer.
 */
import type { Runtime } from '../runtime/ports.ts';
import { stallGraceFactor, stallGraceMsMax, stallMsMin } from './limits.ts';

export interface StallGrace {
  /** As `Timers.after`, and notes how late the timer is. */
  after(delayMs: number, work: () => void): () => void;
  /** The time to add to a timeout, for all that was noted since the last reset. */
  readonly ms: number;
  reset(): void;
}

export const stallGrace = ({ clock, timers }: Pick<Runtime, 'clock' | 'timers'>): StallGrace => {
  let lateMs = 0;
  return {
    after(delayMs, work) {
      const dueMs = clock.monotonicMs() + delayMs;
      return timers.after(delayMs, () => {
        const delayedMs = clock.monotonicMs() - dueMs;
        if (delayedMs >= stallMsMin) lateMs += delayedMs;
        work();
      });
    },
    get ms() {
      return Math.min(lateMs * stallGraceFactor, stallGraceMsMax);
    },
    reset() {
      lateMs = 0;
    },
  };
};
