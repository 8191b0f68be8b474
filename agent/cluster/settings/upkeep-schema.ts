/** The operator's bounds on repair and scrub. */
import { Type } from 'typebox';
import { KiB } from '../../../proto/units.ts';
import { Size } from './size.ts';

/** One chunk a minute. A lower maximum is more likely a forgotten unit than a wish. */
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
    Type.Object(rateBounds('they do'), { description: 'Bounds on repair and rebalancing.' }),
  ),
  scrub: Type.Optional(Type.Object(rateBounds('it does'), { description: 'Bounds on scrub.' })),
};
