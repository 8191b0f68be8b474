/** The instants of a schedule that has a time of day. Pure. */
import { ShoalError } from '../../../proto/error.ts';
import { dayMs, hourMs, minuteMs } from '../../../proto/units.ts';
import type { Target } from '../port.ts';

type Schedule = Pick<Target, 'everyMs' | 'timeOfDay' | 'timeZone' | 'createdAtMs'>;

const clockMs = (text: string): number =>
  Number(text.slice(0, 2)) * hourMs + Number(text.slice(3, 5)) * minuteMs;

/** How far the zone's clocks are ahead of UTC at an instant. Throws RangeError for an unknown zone. */
const offsetsIn = (timeZone = 'UTC'): ((atMs: number) => number) => {
  const { format } = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  return (atMs) => {
    const [, sign, time = '00:00'] = /GMT([+-])(.+)/.exec(format(atMs)) ?? [];
    return (sign === '-' ? -1 : 1) * clockMs(time);
  };
};

/** Throws BAD_REQUEST. */
export const checkTimeOfDay = ({ everyMs, timeOfDay, timeZone }: Schedule): void => {
  const refuse = (why: string): never => {
    throw new ShoalError('BAD_REQUEST', `Cannot use that schedule: ${why}`);
  };
  if (timeZone && !timeOfDay) refuse('a time zone needs a time of day (--at)');
  if (!timeOfDay) return;
  if (everyMs === null || (everyMs % dayMs !== 0 && dayMs % everyMs !== 0))
    refuse('a time of day needs an interval of whole days, or one that divides a day, such as 6h');
  try {
    offsetsIn(timeZone);
  } catch {
    refuse(`there is no time zone ${JSON.stringify(timeZone)}. Expected a name such as Europe/Berlin`);
  }
};

/**
 * The first instant after `afterMs`. A time that daylight saving skips moves forward with the clocks, and one that it repeats
 * counts once. Intervals of several days count from the first such time after the target was added.
 */
export const nextTimeOfDay = (
  { timeZone, createdAtMs }: Schedule,
  timeOfDay: string,
  everyMs: number,
  afterMs: number,
): number => {
  const offsetAt = offsetsIn(timeZone);
  const localAfter = (atMs: number, fromMs: number, stepMs: number): number =>
    fromMs + (Math.floor((atMs + offsetAt(atMs) - fromMs) / stepMs) + 1) * stepMs;
  const nextMs = localAfter(afterMs, localAfter(createdAtMs, clockMs(timeOfDay), dayMs), everyMs);
  // A short interval goes on through a repeated hour.
  if (everyMs <= hourMs) return nextMs - offsetAt(afterMs);
  const instantOf = (localMs: number): number => {
    const [before, after] = [offsetAt(localMs - dayMs), offsetAt(localMs + dayMs)];
    return localMs - ([before, after].find((offset) => offsetAt(localMs - offset) === offset) ?? before);
  };
  return Math.min(
    ...[nextMs - everyMs, nextMs, nextMs + everyMs].map(instantOf).filter((atMs) => atMs > afterMs),
  );
};
