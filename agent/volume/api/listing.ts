/** Cinder's query parameters for lists: whose resources, filters, sorting and paging. */
import { ShoalError } from '../../../proto/error.ts';
import type { ApiAnswer } from '../../http/port.ts';
import { invalidInput } from '../errors.ts';
import { pageItemsMax } from '../limits.ts';
import { isPossibleId, type Resources } from '../model/collections.ts';
import { type Call, flagOf } from './call.ts';
import { dictionaryIn } from './dictionary-filter.ts';
import type { Json } from './views.ts';

/** By filter or sort key: the field of the view that it refers to. */
export type Fields = Readonly<Record<string, string>>;

export const fieldsNamed = (names: string, renamed: Fields = {}): Fields => ({
  ...Object.fromEntries(names.split(' ').map((name) => [name, name])),
  ...renamed,
});

export interface Listing {
  /** The key of the answer, such as `volumes`. */
  readonly collection: string;
  readonly fields: Fields;
  /** Cuts a view down for the list without details. */
  readonly brief?: ((view: Json) => Json) | undefined;
}

const controls = [
  'limit',
  'marker',
  'offset',
  'sort',
  'sort_key',
  'sort_dir',
  'all_tenants',
  'project_id',
  'with_count',
  'is_public',
];
/** From this microversion on an unknown filter is refused; before, it is ignored. */
const strictFiltersSince = 31;

/** The caller's project's records, or with `all_tenants` an administrator's choice. */
export const inScope = async <R>(
  call: Call,
  collection: Pick<Resources<R>, 'find' | 'all'>,
): Promise<R[]> => {
  const { caller, query, reader } = call;
  const wantsAll = flagOf(query.get('all_tenants') === '' || query.get('all_tenants')) && caller.isAdmin;
  const projectId = wantsAll ? query.get('project_id') : caller.projectId;
  if (!projectId) return collection.all(reader);
  return isPossibleId(projectId) ? collection.find(reader, 'project', projectId) : [];
};

const utcMs = (text: string): number => Date.parse(text.replace(/T[\d:.]+$/, '$&Z'));

/** `gte:2026-01-01T00:00:00,lt:2026-02-01`. */
const timeFilter = (text: string): ((value: unknown) => boolean) => {
  const signs: Record<string, readonly number[]> = {
    gt: [1],
    gte: [0, 1],
    eq: [0],
    neq: [-1, 1],
    lt: [-1],
    lte: [-1, 0],
  };
  const conditions = text.split(',').map((condition) => {
    const [, operator = 'eq', time = ''] = /^(?:(gte?|n?eq|lte?):)?(.*)$/s.exec(condition) ?? [];
    if (Number.isNaN(utcMs(time)))
      throw invalidInput(`'${condition}' is not a time filter such as gt:2026-01-31T12:00:00.`);
    return (atMs: number) => signs[operator]?.includes(Math.sign(atMs - utcMs(time)));
  });
  return (value) => conditions.every((holds) => holds(utcMs(String(value))));
};

const valueFilter = (name: string, text: string): ((value: unknown) => boolean) => {
  if (name.endsWith('~')) return (value) => typeof value === 'string' && value.includes(text);
  if (name.endsWith('_at')) return timeFilter(text);
  if (name === 'metadata' || name === 'glance_metadata' || name === 'extra_specs') {
    const wanted = dictionaryIn(text);
    return (value) => wanted.every(([key, item]) => (value as Json | undefined)?.[key] === item);
  }
  const expected = name === 'bootable' || name === 'consumes_quota' ? String(flagOf(text)) : text;
  return (value) => value != null && String(value) === expected;
};

const fieldOf = (fields: Fields, name: string): string | undefined =>
  Object.hasOwn(fields, name) ? fields[name] : undefined;

const filtersOf = ({ query, version }: Call, fields: Fields): ((view: Json) => boolean)[] =>
  [...query].flatMap(([name, text]) => {
    if (controls.includes(name)) return [];
    const field = fieldOf(fields, name.replace(/~$/, ''));
    if (!field && version >= strictFiltersSince)
      throw new ShoalError('BAD_REQUEST', `Invalid filters ${name} are found in query options.`);
    if (!field) return [];
    const matches = valueFilter(name, text);
    return [(view: Json) => matches(view[field])];
  });

const sorterOf = (query: URLSearchParams, fields: Fields): ((a: Json, b: Json) => number) => {
  if (query.has('sort') && (query.has('sort_key') || query.has('sort_dir')))
    throw invalidInput("The 'sort_key' and 'sort_dir' parameters cannot be used with the 'sort' parameter.");
  const wanted = query.get('sort')?.split(',') ?? [
    `${query.get('sort_key') ?? 'created_at'}:${query.get('sort_dir') ?? 'desc'}`,
  ];
  const keys = wanted.map((text) => {
    const [name = '', direction = 'desc'] = text.trim().split(':');
    const field = fieldOf(fields, name);
    if (!field) throw invalidInput(`Invalid sort key '${name}'.`);
    if (direction !== 'asc' && direction !== 'desc')
      throw invalidInput("Unknown sort direction, must be 'desc' or 'asc'.");
    return { field, sign: direction === 'asc' ? 1 : -1 };
  });
  for (const field of ['created_at', 'id']) keys.push({ field, sign: keys[0]?.sign ?? -1 });
  return (a, b) => {
    const { field = '', sign = 0 } = keys.find((key) => (a[key.field] ?? '') !== (b[key.field] ?? '')) ?? {};
    return (a[field] ?? '') < (b[field] ?? '') ? -sign : sign;
  };
};

const countIn = (query: URLSearchParams, name: string, fallback: number): number => {
  const text = query.get(name);
  if (text !== null && !/^\d+$/.test(text))
    throw invalidInput(`${name} param must be an integer of 0 or more.`);
  return text === null ? fallback : Number(text);
};

export const listAnswer = (
  call: Call,
  views: readonly Json[],
  { collection, fields, brief }: Listing,
): ApiAnswer => {
  const { query, origin, path } = call;
  const filters = filtersOf(call, fields);
  const isWanted = (view: Json): boolean => filters.every((filter) => filter(view));
  const limit = Math.min(countIn(query, 'limit', pageItemsMax), pageItemsMax);
  const offset = countIn(query, 'offset', 0);
  const sorted = views.toSorted(sorterOf(query, fields));
  const marker = query.get('marker');
  const start = sorted.findIndex(({ id }) => id === marker) + 1;
  if (marker && start === 0) throw new ShoalError('NOT_FOUND', `Marker ${marker} could not be found.`);
  const page = sorted
    .slice(start)
    .filter(isWanted)
    .slice(offset, offset + limit);

  const next = new URLSearchParams(query);
  next.set('marker', String(page.at(-1)?.id));
  next.delete('offset');
  const links = [{ rel: 'next', href: `${origin}${path}?${next}` }];
  return {
    body: {
      [collection]: brief ? page.map(brief) : page,
      ...(limit > 0 && page.length === limit && { [`${collection}_links`]: links }),
      ...(call.version >= 45 && flagOf(query.get('with_count')) && { count: views.filter(isWanted).length }),
    },
  };
};
