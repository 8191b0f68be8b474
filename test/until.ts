/** The one way for a test to wait for a state. In a simulated world, that is `test/sim/until.ts`. */
import { isVirtualTime, steadyClock, steadyTimers } from './fake/steady-time.ts';

/** Turns a hang into a failure; no promise of any part is that long, and a machine that stalls does not use it up. */
export const patienceMs = 300_000;

/** What it passes to `saw` is part of the failure. */
type Look<T> = (saw: (seen: string) => void) => T | undefined | false | Promise<T | undefined | false>;

interface Waiting {
  readonly withinMs?: number;
  /** The pause between two looks. */
  readonly everyMs?: number;
  readonly firstAfterMs?: number;
  /** An error of `look` means "not yet". Otherwise it ends the wait. */
  readonly catches?: boolean;
  /** For a promised time: the clock of those who promised it. */
  readonly nowMs?: () => number;
  readonly signal?: AbortSignal;
}

/** A long wait looks less often, which leaves the CPU to what it waits for. Calls that may fail are repeated more slowly. */
const pauseAfter = (waitedMs: number, withinMs: number, catches: boolean): number => {
  if (isVirtualTime()) return 10;
  if (!catches) return Math.min(Math.max(10, waitedMs / 30), 300);
  return withinMs < 120_000 ? 100 : Math.min(100 + waitedMs / 10, 1_000);
};

/**
 * Resolves with the first truthy result. The look and the settings may come in either order, and a number stands for `withinMs`.
 * A look that comes alone is named by its source.
 */
export const until = async <T>(
  what: string | Look<T>,
  ...rest: (Look<T> | Waiting | number)[]
): Promise<T> => {
  const look = [what, ...rest].find((each) => typeof each === 'function');
  const waiting = rest.find((each) => typeof each !== 'function') ?? {};
  const settings = typeof waiting === 'number' ? { withinMs: waiting } : waiting;
  const { withinMs = patienceMs, everyMs, catches = false, nowMs = steadyClock.monotonicMs } = settings;
  const startMs = nowMs();
  let last = '';
  const saw = (seen: string): void => {
    last = ` (${seen})`;
  };
  if (settings.firstAfterMs) await steadyTimers.sleep(settings.firstAfterMs);
  for (;;) {
    const waitedMs = nowMs() - startMs;
    const hung = Promise.withResolvers<never>();
    const cancel = steadyTimers.after(Math.max(withinMs, patienceMs), () =>
      hung.reject(new Error(`no answer to: ${what}${last}`)),
    );
    const looking = Promise.try(look, saw);
    const answer = catches ? looking.catch((error) => saw(error?.message)) : looking;
    const found = await Promise.race([answer, hung.promise]).finally(cancel);
    if (found) return found;
    if (waitedMs > withinMs) throw new Error(`after ${withinMs / 1_000} s still not: ${what}${last}`);
    await steadyTimers.sleep(everyMs ?? pauseAfter(waitedMs, withinMs, catches), settings.signal);
  }
};
