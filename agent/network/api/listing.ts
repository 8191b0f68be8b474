/** Neutron's query parameters for lists: filters, sorting, paging and the choice of fields. */
import { badRequest, notFound } from '../errors.ts';
import { booleanOf, isObject } from './body.ts';
import type { Json } from './views.ts';

type Filter = (item: Json) => boolean;

const controls = ['fields', 'sort_key', 'sort_dir', 'limit', 'marker', 'page_reverse', 'verbose'];

const caseless = ['mac_address', 'ethertype', 'protocol', 'cidr', 'gateway_ip'];

const refuse = (message: string): never => {
  throw badRequest('HTTPBadRequest', message);
};

/** A list matches by any of its entries. */
const matches = (value: unknown, text: string): boolean => {
  if (Array.isArray(value)) return value.some((entry) => matches(entry, text));
  return typeof value === 'boolean' ? value === booleanOf(text) : String(value ?? '') === text;
};

const tagFilter = (name: string, texts: readonly string[]): Filter => {
  const wanted = texts.flatMap((text) => text.split(','));
  const quantifier = name.endsWith('-any') ? 'some' : 'every';
  return ({ tags }) => wanted[quantifier]((tag) => matches(tags, tag)) !== name.startsWith('not-');
};

/** `fixed_ips=subnet_id=ID&fixed_ips=ip_address=IP`: each field that is named must match one of its values. */
const fixedIpFilter = (texts: readonly string[]): Filter => {
  const conditions = texts.map(
    (text) =>
      /^(subnet_id|ip_address|ip_address_substr)=(.*)$/.exec(text) ??
      refuse(`'${text}' is not a filter of fixed_ips.`),
  );
  const holds = (ip: Json, [, field = '', text = '']: readonly string[]): boolean =>
    field === 'ip_address_substr' ? String(ip.ip_address).includes(text) : ip[field] === text;
  const groups = [...Map.groupBy(conditions, ([, field]) => field).values()];
  return (port) =>
    groups.every((group) => group.some((each) => (port.fixed_ips as Json[]).some((ip) => holds(ip, each))));
};

const filterOf = (name: string, texts: readonly string[], attributes: readonly string[]): Filter => {
  if (/^(not-)?tags(-any)?$/.test(name)) return tagFilter(name, texts);
  if (name === 'changed_since') {
    const sinceMs = Date.parse(String(texts[0]).replace(/T[\d:.]+$/, '$&Z'));
    if (Number.isNaN(sinceMs))
      refuse(`changed_since must be a time like 2020-01-31T12:00:00Z, got '${texts[0]}'.`);
    return (item) => Date.parse(String(item.updated_at)) >= sinceMs;
  }
  if (!attributes.includes(name)) refuse(`['${name}'] is invalid attribute for filtering.`);
  if (caseless.includes(name))
    return (item) => texts.some((text) => String(item[name] ?? '').toLowerCase() === text.toLowerCase());
  return name === 'fixed_ips'
    ? fixedIpFilter(texts)
    : (item) => texts.some((text) => matches(item[name], text));
};

/** Null sorts first. */
const compare = (a: unknown, b: unknown): number => {
  if (a === b) return 0;
  if ([a, b].some((value) => isObject(value) || Array.isArray(value)))
    refuse('Cannot sort by a list or an object.');
  return a === null || (b !== null && (a as string) < (b as string)) ? -1 : 1;
};

const sorted = (items: readonly Json[], query: URLSearchParams, attributes: readonly string[]): Json[] => {
  const [keys, directions] = [query.getAll('sort_key'), query.getAll('sort_dir')];
  if (keys.length !== directions.length) refuse('Give as many values of sort_dir as of sort_key.');
  for (const key of keys) if (!attributes.includes(key)) refuse(`'${key}' is not a valid sort_key.`);
  for (const each of directions)
    if (each !== 'asc' && each !== 'desc') refuse(`sort_dir is asc or desc, got '${each}'.`);
  return items.toSorted((a, b) =>
    keys.reduce(
      (order, key, at) => order || compare(a[key], b[key]) * (directions[at] === 'asc' ? 1 : -1),
      0,
    ),
  );
};

export const pickFields = (item: Json, query: URLSearchParams): Json => {
  const fields = query.getAll('fields').filter(Boolean);
  return fields.length > 0
    ? Object.fromEntries(Object.entries(item).filter(([name]) => fields.includes(name)))
    : item;
};

/** One page of `all`, which must be in a stable order. There are links only when the query has a limit. */
export const listPage = (
  all: readonly Json[],
  attributes: readonly string[],
  url: URL,
): { readonly items: Json[]; readonly links?: Json[] } => {
  const query = url.searchParams;
  const filters = [...new Set(query.keys())]
    .filter((name) => !controls.includes(name))
    .map((name) => filterOf(name, query.getAll(name), attributes));
  const limitText = query.get('limit') ?? '0';
  if (!/^\d+$/.test(limitText)) refuse(`limit must be an integer of 0 or more, got '${limitText}'.`);
  const limit = Number(limitText) || undefined;
  const isReversed = booleanOf(query.get('page_reverse') ?? '') === true;
  const oriented = (items: Json[]): Json[] => (isReversed ? items.toReversed() : items);

  const ordered = oriented(sorted(all, query, attributes));
  const marker = query.get('marker');
  const start = ordered.findIndex(({ id }) => id === marker) + 1;
  if (marker && start === 0) throw notFound('MarkerNotFound', `Marker ${marker} could not be found.`);
  const rest = ordered.slice(start).filter((item) => filters.every((filter) => filter(item)));
  const page = oriented(rest.slice(0, limit));
  const items = page.map((item) => pickFields(item, query));
  if (!limit) return { items };

  const link = (rel: 'next' | 'previous', from: Json | undefined): Json[] => {
    // As in Neutron, a full page links on even if nothing follows, and an empty page links back to the other end.
    if (page.length < limit && isReversed === (rel === 'previous')) return [];
    const href = new URL(url);
    if (from) href.searchParams.set('marker', String(from.id));
    else href.searchParams.delete('marker');
    if (rel === 'previous') href.searchParams.set('page_reverse', 'True');
    else href.searchParams.delete('page_reverse');
    return [{ rel, href: href.href }];
  };
  return { items, links: [...link('next', page.at(-1)), ...link('previous', page[0])] };
};
