/**
 * The loop of all background work. A reconciler compares wanted with actual and closes the gap, again and again. It
 * takes no hints: a poke only says "look now", so a lost poke costs one period and a doubled one costs nothing.
 */
import { openNap } from '../base/nap.ts';
import type { Runtime } from './ports.ts';

export interface Reconciler {
  /** Look now. Pokes while it runs lead to one more run. */
  poke(): void;
  /** Resolves when the current run has ended. */
  stop(): Promise<void>;
}

export interface ReconcilerParts {
  readonly runtime: Pick<Runtime, 'timers' | 'log'>;
  /** If it resolves with a number, that is the wait in ms before the next run, in place of `periodMs`. */
  reconcile(signal: AbortSignal): Promise<unknown>;
}

export interface ReconcilerSettings {
  readonly name: string;
  /** Longest time without a look, poked or not. */
  readonly periodMs: number;
  /** Default: the first run begins before `startReconciler` returns. */
  readonly firstAfterMs?: number;
  /** Errors in a row double the wait up to this many periods. Default 8. */
  readonly backoffPeriodsMax?: number;
}

/** A reconciler that keeps poking itself, and never waits for I/O, would otherwise freeze the process. */
const runsWithoutRestMax = 100;

/** What `reconcile` throws is logged; the next look then waits longer, unless poked. */
export const startReconciler = (
  parts: ReconcilerParts,
  { name, periodMs, firstAfterMs, backoffPeriodsMax = 8 }: ReconcilerSettings,
): Reconciler => {
  const log = parts.runtime.log.with({ part: name });
  const stopping = new AbortController();
  const { signal } = stopping;
  const nap = openNap(parts.runtime.timers);
  let poked = false;

  const work = (async () => {
    if (firstAfterMs !== undefined) await nap.rest(firstAfterMs);
    for (let failures = 0, runsWithoutRest = 0; !signal.aborted;) {
      poked = false;
      let waitMs = periodMs;
      try {
        const asked = await parts.reconcile(signal);
        if (typeof asked === 'number') waitMs = asked;
        failures = 0;
      } catch (error) {
        if (signal.aborted) break;
        failures += 1;
        waitMs *= Math.min(2 ** failures, backoffPeriodsMax);
        log.warn('Cannot reconcile, retrying later', { failures, error });
      }
      if (poked && ++runsWithoutRest < runsWithoutRestMax) continue;
      runsWithoutRest = 0;
      if (!signal.aborted) await nap.rest(poked ? 0 : waitMs);
    }
  })();

  return {
    poke() {
      poked = true;
      nap.wake();
    },
    stop() {
      stopping.abort();
      nap.wake();
      return work;
    },
  };
};
