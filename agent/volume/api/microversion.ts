/** The microversions of Block Storage, as the number after `3.`. */
import type { IncomingHttpHeaders } from 'node:http';
import { ShoalError } from '../../../proto/error.ts';

export const newestVersion = 71;

/** Throws BAD_REQUEST for what is no version, NOT_ACCEPTABLE for one that is not served. */
export const requestedVersion = (headers: IncomingHttpHeaders): number => {
  const wanted =
    /(?:^|,)\s*volume\s+([^,\s]+)/i.exec(String(headers['openstack-api-version'] ?? ''))?.[1] ?? '3.0';
  if (wanted === 'latest') return newestVersion;
  const [, major, minor] = /^([1-9]\d*)\.(0|[1-9]\d*)$/.exec(wanted) ?? [];
  if (major === undefined)
    throw new ShoalError(
      'BAD_REQUEST',
      `API Version String ${wanted} is of invalid format. Must be of format MajorNum.MinorNum.`,
    );
  if (major === '3' && Number(minor) <= newestVersion) return Number(minor);
  throw new ShoalError(
    'NOT_ACCEPTABLE',
    `Version ${wanted} is not supported by the API. Minimum is 3.0 and maximum is 3.${newestVersion}.`,
  );
};

export const versionHeaders = (version: number): Record<string, string> => ({
  'OpenStack-API-Version': `volume 3.${version}`,
  Vary: 'OpenStack-API-Version',
});
