/** The operator's bounds on repair and scrub. */
import { Type } from 'typebox';
import { KiB } from '../../../proto/units.ts';
import { scrubIntervalDaysDefault } from '../../chunk/limits.ts';
import { Size } from './size.ts';

/** One chunk a minute. A lower maximum is more likely a forgotten unit than intended. */
const bytesPerSecondMin = 64 * KiB;

const rateBounds = (what: string) => ({
  minBytesPerSecond: Type.Optional(
    Size({
      default: 0,
      description: `Rate on each host below which ${what} not yield to guests and clients.`,
    }),
  ),
  maxBytesPerSecond: Type.Optional(
    Size({
      minimum: bytesPerSecondMin,
      description: 'Highest rate on each host, such as `200M`. At least `64K`. It wins over the minimum.',
    }),
  ),
});

export const upkeepSettings = {
  repair: Type.Optional(
    Type.Object(rateBounds('they do'), {
      description: '[Bounds](../operate/repair.md#bounds) on repair and rebalancing.',
    }),
  ),
  scrub: Type.Optional(
    Type.Object(
      {
        ...rateBounds('it does'),
        intervalDays: Type.Optional(
          Type.Number({
            exclusiveMinimum: 0,
            maximum: 365,
            default: scrubIntervalDaysDefault,
            description:
              'Time between the starts of two passes. Disks that are read quickly are read more often.',
          }),
        ),
      },
      { description: 'Bounds and [schedule](../operate/repair.md#scrub) of scrub.' },
    ),
  ),
};
