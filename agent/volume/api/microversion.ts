import type { Microversions } from '../../http/microversion.ts';

export const microversions: Microversions = {
  service: 'volume',
  major: 3,
  oldest: 0,
  newest: 71,
  notServed: (version, since) =>
    `API version 3.${version} is not supported on this method. It needs 3.${since}.`,
};
