/** Counts, lists and durations in messages for operators. */
import { dayMs, hourMs, minuteMs } from '../../proto/units.ts';

export const plural = (count: number, what: string): string => `${count} ${what}${count === 1 ? '' : 's'}`;

export const nameList = (names: Iterable<string>): string => [...new Set(names)].sort().join(', ');

export const spanText = (ms: number): string => {
  const [unit, name] =
    ms >= 2 * dayMs ? [dayMs, 'days'] : ms >= 2 * hourMs ? [hourMs, 'hours'] : [minuteMs, 'minutes'];
  return `${Math.floor(ms / unit)} ${name}`;
};

const listedMax = 10;

export const shortList = (items: readonly string[], separator = ', '): string =>
  [...items.slice(0, listedMax), ...(items.length > listedMax ? ['...'] : [])].join(separator);
