/** What the queries of Nova's listings share: known parameters, paging and time filters. All throw BAD_REQUEST. */
import { ShoalError } from '../../../proto/error.ts';
import type { ApiRequest } from '../../http/port.ts';
import { listingMax } from '../limits.ts';

const invalid = (name: string, text: string): ShoalError =>
  new ShoalError('BAD_REQUEST', `Invalid input for query parameter ${name}. Value: ${text}`);

/** Older versions ignore a parameter that they do not know. */
export const checkParameters = (
  query: URLSearchParams,
  known: readonly string[],
  version: number,
  since = 75,
): void => {
  const unknown = [...query.keys()].find((name) => !known.includes(name));
  if (unknown !== undefined && version >= since)
    throw new ShoalError('BAD_REQUEST', `Unknown query parameter ${unknown}`);
};

/** Of a repeated parameter Nova takes the last value. */
export const lastOf = (query: URLSearchParams, name: string): string | undefined => query.getAll(name).at(-1);

export const numberOf = (query: URLSearchParams, name: string): number | undefined => {
  const text = lastOf(query, name);
  if (text !== undefined && !/^\d+$/.test(text)) throw invalid(name, text);
  return text === undefined ? undefined : Number(text);
};

export const flagOf = (query: URLSearchParams, name: string): boolean | undefined => {
  const text = lastOf(query, name);
  if (text === undefined) return undefined;
  if (/^(1|t|true|y|yes|on)$/i.test(text)) return true;
  if (/^(0|f|false|n|no|off)$/i.test(text)) return false;
  throw invalid(name, text);
};

/** ISO 8601, in UTC unless it names an offset. An offset's `+` that was not escaped arrives as a space. */
export const timeOf = (query: URLSearchParams, name: string): number | undefined => {
  const text = lastOf(query, name);
  if (text === undefined) return undefined;
  const [, date, time = '00:00', sign, hours = '00', minutes = '00'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(?:Z|([-+ ])(\d\d):?(\d\d)?)?)?$/.exec(text) ??
    [];
  const atMs = Date.parse(`${date}T${time}${sign === '-' ? '-' : '+'}${hours}:${minutes}`);
  if (Number.isNaN(atMs)) throw invalid(name, text);
  return atMs;
};

/** `changes-since`, and from 2.66 `changes-before`. Undefined if the query has neither. */
export const changedFilter = (
  query: URLSearchParams,
  version: number,
): ((atMs: number) => boolean) | undefined => {
  const [sinceMs, beforeMs] = [
    timeOf(query, 'changes-since'),
    version >= 66 ? timeOf(query, 'changes-before') : undefined,
  ];
  if (sinceMs === undefined && beforeMs === undefined) return undefined;
  if ((sinceMs ?? -Infinity) > (beforeMs ?? Infinity))
    throw new ShoalError(
      'BAD_REQUEST',
      'The value of changes-since must be less than or equal to changes-before.',
    );
  // Answers show whole seconds, and a client filters by what it was shown.
  return (atMs) => atMs >= (sinceMs ?? -Infinity) && atMs - (atMs % 1000) <= (beforeMs ?? Infinity);
};

export interface Page<Item> {
  readonly items: readonly Item[];
  /** Undefined on the last page. */
  readonly links: readonly { readonly rel: 'next'; readonly href: string }[] | undefined;
}

type Listing = Pick<ApiRequest, 'query' | 'origin' | 'path'>;

export const markerNotFound = (marker: string): ShoalError =>
  new ShoalError('BAD_REQUEST', `marker [${marker}] not found`);

/** The first `limit` items of what follows the marker. */
export const firstPage = <Item>(
  { query, origin, path }: Listing,
  rest: readonly Item[],
  idOf: (item: Item) => string,
): Page<Item> => {
  const items = rest.slice(0, Math.min(numberOf(query, 'limit') ?? listingMax, listingMax));
  const last = items.at(-1);
  if (last === undefined || items.length === rest.length) return { items, links: undefined };
  const next = new URLSearchParams(query);
  next.set('marker', idOf(last));
  return { items, links: [{ rel: 'next', href: `${origin}${path}?${next}` }] };
};

/** Paging by `marker` and `limit`. */
export const pageOf = <Item>(
  request: Listing,
  sorted: readonly Item[],
  idOf: (item: Item) => string,
): Page<Item> => {
  const marker = lastOf(request.query, 'marker');
  const from = marker === undefined ? 0 : sorted.findIndex((item) => idOf(item) === marker) + 1;
  if (marker !== undefined && from === 0) throw markerNotFound(marker);
  return firstPage(request, sorted.slice(from), idOf);
};

/** Paging by `offset` and `limit`, in which a limit of 0 means the default. */
export const sliceOf = <Item>(query: URLSearchParams, items: readonly Item[]): Item[] =>
  items
    .slice(numberOf(query, 'offset'))
    .slice(0, Math.min(numberOf(query, 'limit') || listingMax, listingMax));
