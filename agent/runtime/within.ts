/** A time limit for work that cannot be aborted. */
import type { Runtime } from './ports.ts';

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
