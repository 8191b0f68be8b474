/** A silent runtime for files that call `useVirtualTime`, and ways to look at a call's outcome. */
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { ShoalError } from '../../proto/error.ts';
import { steadyClock, steadyTimers } from '../fake/steady-time.ts';

export const runtime = {
  ...systemRuntime({ level: 'error', destination: { write() {} } }),
  clock: steadyClock,
  timers: steadyTimers,
};
export const { sleep } = steadyTimers;
export const { signal } = new AbortController();

export const fail = (code) => Promise.reject(new ShoalError(code, code.toLowerCase()));
export const hang = () => new Promise(() => {});
export const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
export const idOf = (number: number): string => String(number).padStart(64, '0');

/** The result of the work, or the code of its error. */
export const outcomeOf = (work) => Promise.try(work).catch((error) => error.code ?? Promise.reject(error));

/** The same, and the milliseconds that it took. */
export const timed = async (work) => {
  const startMs = steadyClock.monotonicMs();
  return [await outcomeOf(work), steadyClock.monotonicMs() - startMs];
};
