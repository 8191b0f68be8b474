/**
 * Microversions of Compute: the client names one in a header, every answer says which one it is in.
 * Handlers and views are written for the newest version. `downgrade` converts their answers for older ones, and
 * `checkBody` holds a request to the schema of its version.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { TSchema } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import { schemaAt } from '../../../proto/rest/compute/versions.ts';
import { type Check, compileCheck } from '../../http/validate.ts';

export const oldest = '2.1';
export const newest = '2.93';

export interface Microversion {
  readonly text: string;
  readonly minor: number;
}

const minorOf = (text: string): number => Number(text.slice(2));

/** Throws BAD_REQUEST on what is no version, NOT_ACCEPTABLE on one that is not served. */
export const readMicroversion = (headers: IncomingHttpHeaders): Microversion => {
  const wide = /(?:^|,)\s*compute\s+([^,\s]+)/i.exec(String(headers['openstack-api-version'] ?? ''))?.[1];
  const wanted = wide ?? headers['x-openstack-nova-api-version'];
  const text = wanted === undefined ? oldest : String(wanted) === 'latest' ? newest : String(wanted);
  if (!/^[1-9]\d*\.(0|[1-9]\d*)$/.test(text))
    throw new ShoalError(
      'BAD_REQUEST',
      `API Version String ${text} is of invalid format. Must be of format MajorNum.MinorNum.`,
    );
  if (!text.startsWith('2.') || minorOf(text) < minorOf(oldest) || minorOf(text) > minorOf(newest))
    throw new ShoalError(
      'NOT_ACCEPTABLE',
      `Version ${text} is not supported by the API. Minimum is ${oldest} and maximum is ${newest}.`,
    );
  return { text, minor: minorOf(text) };
};

export const microversionHeaders = (version: string): Record<string, string> => ({
  'X-OpenStack-Nova-API-Version': version,
  'OpenStack-API-Version': `compute ${version}`,
  Vary: 'OpenStack-API-Version, X-OpenStack-Nova-API-Version',
});

const checks = new WeakMap<TSchema, Map<number, Check>>();

/** Throws BAD_REQUEST. */
export const checkBody = (
  schema: TSchema,
  body: unknown,
  { minor }: Microversion,
  what = 'the body',
): void => {
  const byVersion = checks.get(schema) ?? new Map<number, Check>();
  const check = byVersion.get(minor) ?? compileCheck(schemaAt(schema, minor), what);
  checks.set(schema, byVersion.set(minor, check));
  check(body);
};

export type View = Record<string, unknown>;

/** What one microversion changed in a view. `Source` is what the view was made from. */
export interface Change<Source = void> {
  readonly since: number;
  readonly added?: readonly string[];
  /** The fields that this version removed or changed, as they were before. */
  before?(source: Source): View;
}

/** Undoes the changes that came after `version`, newest first. `changes` lists the oldest first. */
export const downgrade = <Source>(
  newestView: View,
  source: Source,
  changes: readonly Change<Source>[],
  { minor }: Microversion,
): View => {
  const view = { ...newestView };
  for (const { since, added = [], before } of changes.toReversed()) {
    if (since <= minor) break;
    // JSON leaves out what is undefined.
    for (const field of added) view[field] = undefined;
    Object.assign(view, before?.(source));
  }
  return view;
};
