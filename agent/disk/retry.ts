/** Waiting out hosts that do not answer. */
import { isTransient } from '../../proto/error.ts';
import { backoffMs } from '../base/backoff.ts';
import type { Runtime } from '../runtime/ports.ts';

/** A host that is still starting answers NOT_IMPLEMENTED. DAMAGED is final, because every owner has answered. */
export const canWaitOut = (error: unknown): boolean =>
  isTransient(error, { also: ['NOT_ON_ROSTER', 'NOT_IMPLEMENTED'], except: ['DAMAGED'] });

export interface RetryOptions {
  readonly signal?: AbortSignal;
  /** After this long the last error is thrown. Default: never. */
  readonly forMs?: number;
  /** Default `canWaitOut`. */
  shouldRetry?(error: unknown): boolean;
}

export const retry = async <T>(
  { clock, timers, chance }: Runtime,
  { signal, forMs = Number.POSITIVE_INFINITY, shouldRetry = canWaitOut }: RetryOptions,
  work: () => Promise<T>,
): Promise<T> => {
  const endMs = clock.monotonicMs() + forMs;
  for (let attempt = 0; ; attempt++) {
    signal?.throwIfAborted();
    try {
      return await work();
    } catch (error) {
      signal?.throwIfAborted();
      if (!shouldRetry(error) || clock.monotonicMs() >= endMs) throw error;
    }
    await timers.sleep(
      backoffMs(attempt, { baseMs: 50, capMs: 2_000, random: () => chance.random() }),
      signal,
    );
  }
};

/** Settles with the work, or with `late()` after the delay. The work goes on either way. */
export const within = async <T>(
  { timers }: Pick<Runtime, 'timers'>,
  delayMs: number,
  work: Promise<T>,
  late: () => T,
): Promise<T> => {
  const timer = Promise.withResolvers<void>();
  const cancel = timers.after(delayMs, timer.resolve);
  return Promise.race([work, timer.promise.then(late)]).finally(cancel);
};
