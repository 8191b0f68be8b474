/** For work that goes on without an answer, such as a probe or a question to every host. */
import { type ErrorCode, isTransient } from '../../proto/error.ts';
import { boundedMap } from '../base/bounded-map.ts';
import type { Log, Runtime } from './ports.ts';

/** The kinds of error that are counted, for each log. */
const actionsMax = 64;
/** A probe can fail many times a second, so an error that repeats is logged only this often. */
const repeatsPerLine = 100;
const repeats = new WeakMap<Log, ReturnType<typeof boundedMap<string, number>>>();

const isAbort = (thrown: unknown): boolean => thrown instanceof Error && thrown.name === 'AbortError';

/**
 * For `catch`: gives undefined, and never throws. It is silent about an abort, about what passes by itself, as with a
 * host that is down, and about the `expected` codes. Anything else is logged as "cannot ACTION".
 */
export const reportUnexpected =
  (runtime: Pick<Runtime, 'log'>, action: string, ...expected: ErrorCode[]) =>
  (error: unknown): undefined => {
    const except: ErrorCode[] = expected.includes('DAMAGED') ? [] : ['DAMAGED'];
    if (isAbort(error) || isTransient(error, { also: ['ABORTED', ...expected], except })) return;
    const { log } = runtime;
    const counts = repeats.get(log) ?? boundedMap<string, number>(actionsMax);
    const key = `${action} ${error instanceof Error && 'code' in error ? error.code : ''}`;
    const times = (counts.get(key) ?? 0) + 1;
    repeats.set(log, counts.set(key, times));
    if (times % repeatsPerLine === 1) log.warn(`cannot ${action}`, { error, times });
  };
