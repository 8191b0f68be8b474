/** Bounds of the agreed time. */
import { dayMs, minuteMs, secondMs } from '../../../proto/units.ts';

/** Clocks this close agree. Health warns long before, so a little drift does not hold deletion. */
export const agreeWithinMs = minuteMs;
/** A step of the majority's time up to this is NTP at work. More is a jump. */
export const stepMsMax = 5 * minuteMs;
/** The trusted time follows small steps at this rate, so that many in a row add up to a jump. chrony slews at up to 8%. */
export const slewRate = 0.1;
/** After all hosts were off, nothing tells a jump from the time that has passed. A gap up to this is taken for a power-off. */
export const powerOffMsMax = 7 * dayMs;
/** After a power-off, NTP gets this long to correct the hardware clocks. */
export const settleMs = 5 * minuteMs;
/** Well under `stepMsMax`, so that a quick restart shows no gap. */
export const saveEveryMs = 2 * minuteMs;
/** So many other hosts are asked as long as they confirm the known time. */
export const sampleSize = 6;
/** Between two polls of a sample. */
export const pollEveryMs = { calm: 30 * secondMs, inDoubt: 2 * secondMs };
/** An answer is uncertain by the time that it took. */
export const answerMsMax = 2 * secondMs;
/** A shorter lack of a majority is a restart, and not worth a finding. */
export const reportAfterMs = minuteMs;
