/** The client names a microversion in a header, and the answer says which one it is in. 27 stands for 3.27. */
import type { IncomingHttpHeaders } from 'node:http';
import { ShoalError } from '../../proto/error.ts';

export interface Microversions {
  /** The service's name in the header `OpenStack-API-Version`. */
  readonly service: string;
  readonly major: number;
  readonly oldest: number;
  readonly newest: number;
  /** The service's own header, which older clients send. */
  readonly legacyHeader?: string;
  /** The message for a route that does not exist in `version`. */
  notServed(version: number, since: number | undefined): string;
}

const header = 'OpenStack-API-Version';

/** Throws BAD_REQUEST for what is no version, NOT_ACCEPTABLE for one that is not served. */
export const readMicroversion = (
  { service, major, oldest, newest, legacyHeader }: Microversions,
  headers: IncomingHttpHeaders,
): number => {
  const entries = String(headers[header.toLowerCase()] ?? '').matchAll(/(?:^|,)\s*(\w+)\s+([^,\s]+)/g);
  const wanted =
    entries.find(([, name]) => name?.toLowerCase() === service)?.[2] ??
    (legacyHeader && headers[legacyHeader.toLowerCase()]?.toString());
  if (wanted === undefined) return oldest;
  if (wanted === 'latest') return newest;
  if (!/^[1-9]\d*\.(0|[1-9]\d*)$/.test(wanted))
    throw new ShoalError(
      'BAD_REQUEST',
      `API Version String ${wanted} is of invalid format. Must be of format MajorNum.MinorNum.`,
    );
  const [wantedMajor, minor = 0] = wanted.split('.').map(Number);
  if (wantedMajor === major && oldest <= minor && minor <= newest) return minor;
  throw new ShoalError(
    'NOT_ACCEPTABLE',
    `Version ${wanted} is not supported by the API. Minimum is ${major}.${oldest} and maximum is ${major}.${newest}.`,
  );
};

export const microversionHeaders = (
  { service, major, legacyHeader }: Microversions,
  version: number,
): Record<string, string> => ({
  ...(legacyHeader && { [legacyHeader]: `${major}.${version}` }),
  [header]: `${service} ${major}.${version}`,
  Vary: legacyHeader ? `${header}, ${legacyHeader}` : header,
});
