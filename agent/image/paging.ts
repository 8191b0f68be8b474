/** Glance's `limit`, `marker` and links, which its lists share. */
import { ShoalError } from '../../proto/error.ts';
import { listImagesDefault, listImagesMax } from './limits.ts';

const refuse = (message: string): never => {
  throw new ShoalError('BAD_REQUEST', message);
};

/** Throws BAD_REQUEST. */
export const limitOf = (query: URLSearchParams, limitDefault = listImagesDefault): number => {
  const text = query.get('limit');
  if (text === null) return limitDefault;
  if (!/^[+-]?\d{1,15}$/.test(text)) refuse('limit param must be an integer');
  if (Number(text) < 0) refuse('limit param must be positive');
  return Math.min(Number(text), listImagesMax);
};

export const pageLinks = (list: string, query: URLSearchParams, next: string | undefined) => {
  const linkTo = (marker?: string): string => {
    const params = new URLSearchParams(query);
    params.delete('marker');
    if (marker !== undefined) params.set('marker', marker);
    return params.size > 0 ? `/v2/${list}?${params}` : `/v2/${list}`;
  };
  return { first: linkTo(), ...(next !== undefined && { next: linkTo(next) }) };
};

/** For a list with a single `sort_key`, of which the first is the default. Throws BAD_REQUEST. */
export const pageByKey = <Item extends Readonly<Record<string, unknown>>>(
  all: readonly Item[],
  query: URLSearchParams,
  idKey: string,
  sortKeys: readonly [string, ...string[]],
  limitDefault?: number,
): { readonly items: readonly Item[]; readonly next: string | undefined } => {
  const [key, direction] = [query.get('sort_key') ?? sortKeys[0], query.get('sort_dir') ?? 'desc'];
  if (!sortKeys.includes(key)) refuse(`Invalid sort key: ${key}. It must be one of ${sortKeys.join(', ')}`);
  if (direction !== 'asc' && direction !== 'desc') refuse(`Invalid sort direction: ${direction}`);
  const rank = (item: Item): string => `${item[key] ?? ''}\0${item[idKey]}`;
  const sorted = all.toSorted((a, b) => (rank(a) < rank(b) === (direction === 'asc') ? -1 : 1));
  const marker = query.get('marker');
  const from = sorted.findIndex((item) => item[idKey] === marker) + 1;
  if (marker !== null && from === 0) refuse(`Invalid marker: ${marker} is not in the list`);
  const items = sorted.slice(from, from + limitOf(query, limitDefault));
  return { items, next: from + items.length < sorted.length ? items.at(-1)?.[idKey]?.toString() : undefined };
};
