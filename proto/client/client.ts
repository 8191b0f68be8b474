/** The REST client that the CLI, the panel and the libraries share. `port.ts` documents it. */
import { ShoalError } from '../error.ts';
import { apiPrefix, apiRoot } from '../rest/route.ts';
import type { Api, Bytes, Query, SendOptions, Service, Services, Transport } from './port.ts';

type Options = SendOptions & {
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  readonly bytes?: Bytes;
};

/** Swift's largest page. Its answers have no link to the next one. */
const objectPageItems = 10_000;

/** A URL parser would resolve these, and the request would reach another resource. */
const hasDotSegment = (path: string): boolean => /(^|\/)\.\.?(\/|$)/.test(path);

const encodeSegment = (value: string): string => {
  if (value === '' || value === '.' || value === '..')
    throw new ShoalError(
      'BAD_REQUEST',
      value ? 'Cannot use "." or ".." as a name' : 'A name cannot be empty',
    );
  return encodeURIComponent(value);
};

/** With the slash before it. Swift also takes escaped slashes, which hide a name's dots from the URL parser. */
const encodeObjectName = (name: string): string => {
  if (name === '') throw new ShoalError('BAD_REQUEST', 'The name of an object cannot be empty');
  return ['', ...name.split('/')].map(encodeURIComponent).join(hasDotSegment(name) ? '%2F' : '/');
};

const pathOf = (api: Api, line: string, params: object, query: Query = {}): string => {
  const valueFor = (name: string): string => (params as Record<string, string>)[name] ?? '';
  const target = line.slice(line.indexOf(' ') + 1);
  const path = (target.startsWith('..') ? target.slice(2) : apiRoot[api] + target).replace(
    /:(\w+)|\/\*$/g,
    (_, name?: string) => (name ? encodeSegment(valueFor(name)) : encodeObjectName(valueFor('*'))),
  );
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : `${encodeURIComponent(name)}=${encodeURIComponent(value)}`,
  );
  return `${apiPrefix[api]}${path}${pairs.length > 0 ? `?${pairs.join('&')}` : ''}`;
};

interface Page {
  readonly items: readonly unknown[];
  /** Where the next page starts, if there is one. */
  readonly marker: string | undefined;
}

/** Only the marker is taken from a link, whose host may not be the one in use. */
const linkedPage = (answer: Readonly<Record<string, unknown>>): Page => {
  const lists = Object.entries(answer).filter((entry): entry is [string, never[]] => Array.isArray(entry[1]));
  const links: { rel: string; href: string }[] = lists.find(([key]) => key.endsWith('links'))?.[1] ?? [];
  // Glance has its link in the answer, Keystone in `links`, and the others in a list of links.
  const next =
    answer.next ??
    (answer.links as { next?: unknown } | undefined)?.next ??
    links.find(({ rel }) => rel === 'next')?.href;
  return {
    items: lists.find(([key]) => !key.endsWith('links'))?.[1] ?? [],
    marker: new URLSearchParams(String(next).replace(/^[^?]*/, '')).get('marker') ?? undefined,
  };
};

const objectPage = (items: readonly { name?: string; subdir?: string }[], limit: number): Page => ({
  items,
  marker: items.length < limit ? undefined : (items.at(-1)?.name ?? items.at(-1)?.subdir),
});

export const openService = <A extends Api>(
  transport: Transport,
  api: A,
  microversion?: string,
): Service<A> => {
  const send = async (line: string, options: Options = {}): Promise<Response> => {
    const { query, headers, body, bytes, signal, isRepeatable } = options;
    return transport({
      method: line.slice(0, line.indexOf(' ')),
      path: pathOf(api, line, options, query),
      headers: {
        ...(microversion && { 'openstack-api-version': `${api} ${microversion}` }),
        ...(body !== undefined && { 'content-type': 'application/json' }),
        ...headers,
      },
      body: body === undefined ? bytes : JSON.stringify(body),
      signal,
      ...(isRepeatable !== undefined && { isRepeatable }),
    });
  };

  const call = async (line: string, options?: Options) => {
    const response = await send(line, options);
    const text = await response.text();
    // Swift answers some changes with a page of HTML.
    const isJson = response.headers.get('content-type')?.includes('json') ?? true;
    return text && isJson ? JSON.parse(text) : undefined;
  };

  const list = async (line: string, options: Options = {}): Promise<unknown[]> => {
    const items: unknown[] = [];
    let query: Query = {
      ...(api === 'object' && { format: 'json', limit: objectPageItems }),
      ...options.query,
    };
    for (;;) {
      const answer = await call(line, { ...options, query });
      const page = api === 'object' ? objectPage(answer, Number(query.limit)) : linkedPage(answer);
      items.push(...page.items);
      if (page.marker === undefined || page.marker === query.marker) return items;
      query = { ...query, marker: page.marker };
    }
  };

  const path = (line: string, params: object, query?: Query): string => pathOf(api, line, params, query);
  const at = (version: string | undefined): Service<A> => openService(transport, api, version);
  return { call, list, send, path, at } as unknown as Service<A>;
};

export type Microversions = Readonly<Partial<Record<'compute' | 'volume', string>>>;

export const openServices = (transport: Transport, versions: Microversions = {}): Services =>
  Object.fromEntries(
    Object.keys(apiRoot).map((api) => [
      api,
      openService(transport, api as Api, versions[api as keyof Microversions]),
    ]),
  ) as unknown as Services;
