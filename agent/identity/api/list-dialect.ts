/** Lists: which domains to look into, and what a query leaves of the rows. */

import type { comparisons, filters } from '../../../proto/rest/identity/queries.ts';
import { parseBoolean } from '../../base/boolean.ts';
import { keyed } from '../../base/keyed.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { parseTime } from '../../http/iso-time.ts';
import { isTagFilter, tagFilter, timeFilter } from '../../http/list/filters.ts';
import {
  entryOf,
  filterBy,
  type ListDialect,
  limitIn,
  pageOf,
  queryWith,
  type Test,
} from '../../http/list/page.ts';
import type { ApiRequest, Principal } from '../../http/port.ts';
import { type Directory, everywhere } from '../directory.ts';
import { badRequest } from '../error.ts';
import { listRowsMax, readsMax } from '../limits.ts';
import { type ListWish, type NamedRecords, nameKey } from '../named.ts';
import { boundDomain } from '../policy.ts';
import { linkOf } from './render.ts';

type Field = string | boolean | null;

/** `enabled` without a value means true, as in Keystone. */
const isTrue = (text: string): boolean => parseBoolean(text) !== false;

const comparers: Record<(typeof comparisons)[number], (value: string, wanted: string) => boolean> = {
  contains: (value, wanted) => value.includes(wanted),
  startswith: (value, wanted) => value.startsWith(wanted),
  endswith: (value, wanted) => value.endsWith(wanted),
};

/** `name__icontains` and the like; with an `i` the case does not matter. Unknown ones are ignored, as in Keystone. */
const compares = (value: Field, operator: string, wanted: string): boolean => {
  const blind = operator.startsWith('i');
  const compare = entryOf(comparers, blind ? operator.slice(1) : operator);
  if (!compare || typeof value === 'boolean') return true;
  if (value === null) return false;
  return blind ? compare(value.toLowerCase(), wanted.toLowerCase()) : compare(value, wanted);
};

const equals = (field: string, value: Field, wanted: string): boolean => {
  if (typeof value === 'boolean') return value === isTrue(wanted);
  if (value === null) return wanted === '' || wanted === 'None';
  return field === 'name' ? nameKey(value) === nameKey(wanted) : value === wanted;
};

/** Where each filter of a list finds its value in a row. */
export type Filters<Kind extends keyof typeof filters, Row> = Readonly<
  Record<keyof (typeof filters)[Kind], (row: Row) => Field>
>;

/** `fields`: what a filter may name and where it is in a row. Unknown filters are ignored, as in Keystone. */
export const matches = <Row>(
  query: URLSearchParams,
  fields: Readonly<Record<string, (row: Row) => Field>>,
): Test<Row> =>
  filterBy<Row>(query, (key, texts) => {
    const [field = '', operator] = key.split('__');
    const read = entryOf(fields, field);
    return (
      read &&
      texts.map(
        (wanted) => (row) =>
          operator === undefined ? equals(field, read(row), wanted) : compares(read(row), operator, wanted),
      )
    );
  });

export const matchesTags = (query: URLSearchParams): Test<{ readonly tags: readonly string[] }> =>
  filterBy(query, (name, [text = '']) => (isTagFilter(name) ? tagFilter(name, text) : undefined));

/** `?password_expires_at=lt:2027-01-01T00:00:00Z`. Throws BAD_REQUEST. Passwords without an end match no time. */
export const matchesEnd = (query: URLSearchParams): Test<number | null> => {
  const tests = query.getAll('password_expires_at').map((text) => {
    const [, operator = 'eq', time = ''] = /^(?:(\w+):)?(\d{4}-.*)$/.exec(text) ?? [];
    // Date.parse also takes a day alone, but reads a time without an offset as the host's.
    const atMs = Math.trunc(parseTime(time)) || Date.parse(time);
    const test = timeFilter(operator, atMs);
    if (test && !Number.isNaN(atMs)) return test;
    throw badRequest(
      `Cannot filter by password_expires_at ${text}: expected a form like lt:2027-01-01T00:00:00Z`,
    );
  });
  return (endMs) => tests.every((test) => endMs !== null && test(endMs));
};

/** A query flag: `?effective`, `?effective=1`, not `?effective=0`. */
export const flag = (query: URLSearchParams, name: string): boolean => {
  const value = query.get(name);
  return value !== null && isTrue(value);
};

const dialect: ListDialect = {
  limitMax: listRowsMax,
  countPattern: /^[1-9]\d*$/,
  marker: 'any',
  errors: {
    count: (name, text) =>
      badRequest(`Invalid input for field '${name}': ${JSON.stringify(text)} is not a number above 0`),
  },
};

/**
 * Rows that the query's `domain_id` and `name` can mean, in the caller's domain if it is bound to one: all that match, or those
 * of the page that is asked for, and one more.
 */
export const rowsFor = async <Row extends { readonly id: string; readonly name: string }>(
  directory: Directory,
  records: NamedRecords<Row>,
  query: URLSearchParams,
  caller: Principal,
  matches: NonNullable<ListWish<Row>['matches']>,
): Promise<readonly Row[]> => {
  const wish = { after: query.get('marker') ?? undefined, matches, rowsMax: limitIn(query, dialect) + 1 };
  const domainId = boundDomain(caller) ?? query.get('domain_id');
  const scopes =
    domainId === null ? (await directory.domains.list(everywhere)).map(({ id }) => id) : [domainId];
  const name = query.get('name');
  const found = await mapLimit(scopes, readsMax, async (scope) => {
    if (name === null) return records.list(scope, wish);
    const row = await records.find(scope, name);
    return row && (await matches(row)) ? [row] : [];
  });
  return found.flat();
};

/**
 * A list body under its key, with Keystone's word for "there were more" and a link to the `next`. Pages, which the query asks for with
 * `limit` or `marker`, are in the order of their ids.
 */
export const listed = <Row extends { readonly id: string }, Key extends string, Shown>(
  { origin, query }: Pick<ApiRequest, 'origin' | 'query'>,
  { key, path }: { readonly key: Key; readonly path: string },
  rows: readonly Row[],
  show: (row: Row) => Shown,
) => {
  const isPaged = query.has('limit') || query.has('marker') || rows.length > listRowsMax;
  const idOf = ({ id }: Row): string => id;
  // The last row of the page before may be gone by now, and its id is all that the order needs.
  const marked = { id: query.get('marker') } as Row;
  const { items, hasMore } = pageOf(rows, query, { idOf, marked, tieBreaks: isPaged ? [idOf] : [] }, dialect);
  const asked = query.size === 0 ? '' : `?${query}`;
  return {
    ...keyed(key, items.map(show)),
    links: {
      self: `${linkOf(origin, path)}${asked}`,
      next: hasMore ? `${linkOf(origin, path)}?${queryWith(query, { marker: items.at(-1)?.id })}` : null,
      previous: null,
    },
    ...((hasMore || rows.length >= listRowsMax) && { truncated: true }),
  };
};
