import { secondMs } from '../../../proto/units.ts';

/** setTimeout keeps its delay in a signed 32-bit integer and fires a longer one at once; longer waits are cut. */
export const timerDelayMaxMs = 2 ** 31 - 1;

/** A log record is for one screen of a person; a longer one is a dump, which would drown its neighbours. */
export const logLineCharsMax = 16 * 1024;

/** Errors wrap errors; deeper than this only repeats, and a chain that loops must end somewhere. */
export const logCauseDepthMax = 5;

/** How often an agent trims its C heap, and checks whether it has been idle since the last time. */
export const heapLookMs = 15 * secondMs;
/** Of the time, in JavaScript. An agent that nobody asks is at 0.01. */
export const idleShareMax = 0.05;
