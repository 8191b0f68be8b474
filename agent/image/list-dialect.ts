/** Glance's sorting, `limit`, `marker` and links, which its lists share. */
import { type Fields, type ListDialect, pageOf, queryWith, refuse } from '../http/list/page.ts';
import { listImagesDefault, listImagesMax } from './limits.ts';

/** Of the list of images. Newest first by default. */
export const dialect: ListDialect = {
  sortsOf(query) {
    const [sort, keys, directions] = [query.get('sort'), query.getAll('sort_key'), query.getAll('sort_dir')];
    if (sort !== null) {
      if (keys.length > 0 || directions.length > 0) refuse('Old and new sorting syntax cannot be combined');
      const pairs = sort.split(',').map((item) => item.split(':').map((part) => part.trim()));
      return pairs.map(([key, direction]) => [key, direction || 'desc']);
    }
    if (directions.length > 1 && directions.length !== keys.length)
      refuse('Number of sort dirs does not match the number of sort keys');
    return (keys.length > 0 ? keys : ['created_at']).map((key, at) => [
      key.trim(),
      (directions[at] ?? directions[0] ?? 'desc').trim(),
    ]);
  },
  limitMax: listImagesMax,
  limitDefault: listImagesDefault,
  countPattern: /^(\+?\d{1,15}|-0{1,15})$/,
  marker: 'matching',
  errors: {
    count: (_, text) => `limit param must be ${/^-\d{1,15}$/.test(text) ? 'positive' : 'an integer'}`,
    marker: (marker) => `Invalid marker. Image ${marker} is not in the list.`,
    sortKey: (key, known) =>
      `Invalid sort key: ${key}. It must be one of the following: ${known.join(', ')}.`,
    direction: (text) => `Invalid sort direction: ${text}`,
  },
};

export const pageLinks = (list: string, query: URLSearchParams, next: string | undefined) => {
  const first = queryWith(query, { marker: undefined });
  return {
    first: first.size > 0 ? `/v2/${list}?${first}` : `/v2/${list}`,
    ...(next !== undefined && { next: `/v2/${list}?${queryWith(first, { marker: next })}` }),
  };
};

/** For the other lists, which take a single `sort_key`. The first of `keys` is the default. Throws BAD_REQUEST. */
export const pageByKey = <Item extends Readonly<Record<string, unknown>>>(
  all: readonly Item[],
  query: URLSearchParams,
  idKey: string,
  keys: readonly [string, ...string[]],
  limitDefault = listImagesDefault,
): { readonly items: Item[]; readonly next: string | undefined } => {
  const idOf = (item: Item): string => String(item[idKey]);
  const sortKeys: Fields<Item> = Object.fromEntries(keys.map((key) => [key, (item) => item[key] ?? '']));
  const { items, hasMore } = pageOf(
    all,
    query,
    { idOf, sortKeys, tieBreaks: [idOf] },
    {
      ...dialect,
      limitDefault,
      sortsOf: () => [[query.get('sort_key') ?? keys[0], query.get('sort_dir') ?? 'desc']],
      errors: {
        ...dialect.errors,
        marker: (marker) => `Invalid marker: ${marker} is not in the list`,
        sortKey: (key) => `Invalid sort key: ${key}. It must be one of ${keys.join(', ')}`,
      },
    },
  );
  return { items, next: hasMore ? items.map(idOf).at(-1) : undefined };
};
