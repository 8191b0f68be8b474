/** The time limits for a request to a remote host, and for a task that runs there. */
import { secondMs } from '../../../proto/units.ts';
import { type Deadline, deadline } from '../../base/deadline.ts';
import type { Timers } from '../../runtime/ports.ts';
import { taskPollMsMax, taskTimeoutFactor, timeoutSecondsDefault } from './limits.ts';
import type { CommonSettings } from './settings.ts';

export const timeoutMsOf = ({ timeoutSeconds = timeoutSecondsDefault }: CommonSettings): number =>
  timeoutSeconds * secondMs;

/** A deadline that starts again whenever data moves, so a large disk may take as long as it needs. */
export interface Watchdog extends Deadline {
  watch(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>;
}

export const watchdog = (timers: Timers, settings: CommonSettings, signal: AbortSignal): Watchdog => {
  let restart = (): void => {};
  const limit = deadline(`reach ${settings.address}`, timeoutMsOf(settings), signal, (delayMs, expire) => {
    let cancel = timers.after(delayMs, expire);
    restart = () => {
      cancel();
      cancel = timers.after(delayMs, expire);
    };
    return () => {
      cancel();
      restart = () => {};
    };
  });
  return {
    ...limit,
    async *watch(source) {
      for await (const piece of source) {
        restart();
        yield piece;
      }
    },
  };
};

export const taskDeadline = (
  timers: Timers,
  settings: CommonSettings,
  action: string,
  signal: AbortSignal,
): Deadline =>
  deadline(
    `${action} on ${settings.address}`,
    timeoutMsOf(settings) * taskTimeoutFactor,
    signal,
    timers.after,
  );

/** Calls `look` until it gives the task's outcome. */
export const pollTask = async <T>(
  timers: Timers,
  signal: AbortSignal,
  look: () => Promise<T | undefined>,
): Promise<T> => {
  for (let delayMs = 20; ; delayMs = Math.min(2 * delayMs, taskPollMsMax)) {
    const outcome = await look();
    if (outcome !== undefined) return outcome;
    await timers.sleep(delayMs, signal);
  }
};
