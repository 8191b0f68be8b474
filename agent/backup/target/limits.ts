/** The bounds of requests to a target. */
import { minuteMs, secondMs } from '../../../proto/units.ts';

/** A target may be silent this long. */
export const targetIdleMs = 30 * secondMs;
/** An object of 4 MiB that takes longer moves at under 7 kB/s. */
export const transferMsMax = 10 * minuteMs;
/** Work that would have to start again from nothing waits this long for a target that answers 429 or 503. */
export const throttledMsMax = 5 * minuteMs;
/** Keys in a page of a listing. With the longest prefix the page stays below 1 MiB. */
export const listPageKeys = 500;
/** Calls at a time to one directory. A mount that hangs then holds only so many of libuv's threads. */
export const directoryCallsMax = 4;
