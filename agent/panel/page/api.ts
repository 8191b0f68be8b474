/** A client for each of the cluster's APIs. Requests carry the session's token. */
import { apiPrefix, type Method } from '../../../proto/rest/route.ts';
import { type CallOptions, call, hasStatus, type Query } from './call.ts';
import { endSession, login, session } from './session.ts';

/** The largest page that all the APIs allow. */
const pageItemsMax = 1_000;

export interface Api {
  readonly base: string;
  call(method: Method, path: string, options?: CallOptions): Promise<Response>;
  /** With `key`, the value under that name in the answer. */
  get<Value>(path: string, key?: string, query?: Query): Promise<Value>;
  /** Reads all pages. Items need an id if there can be more than one page. */
  list<Item>(path: string, key: string, query?: Query): Promise<Item[]>;
  post<Value = unknown>(path: string, json?: unknown): Promise<Value>;
  put<Value = unknown>(path: string, json?: unknown): Promise<Value>;
  patch(path: string, json: unknown): Promise<unknown>;
  delete(path: string, query?: Query): Promise<unknown>;
}

const jsonOf = async <Value>(response: Response): Promise<Value> =>
  (response.headers.get('content-type')?.includes('json') && response.status !== 204
    ? response.json().catch(() => undefined)
    : undefined) as Value;

const createApi = (base: string, headers: Readonly<Record<string, string>> = {}): Api => {
  const api: Api = {
    base,
    async call(method, path, options = {}) {
      const { token } = session();
      try {
        const all = { 'x-auth-token': token, ...headers, ...options.headers };
        return await call(method, base + path, { ...options, headers: all });
      } catch (error) {
        // A request of the previous project may fail after the switch.
        if (hasStatus(error, 401) && login.get().session?.token === token)
          endSession('Your session has ended. Please log in again.');
        throw error;
      }
    },
    async get(path, key, query) {
      const answer = await (await api.call('GET', path, { query })).json();
      return key === undefined ? answer : answer[key];
    },
    async list<Item>(path: string, key: string, query?: Query) {
      const items: (Item & { id?: string })[] = [];
      for (;;) {
        const paging = { limit: pageItemsMax, marker: items.at(-1)?.id };
        const page = await api.get<typeof items>(path, key, { ...query, ...paging });
        items.push(...page);
        if (page.length !== pageItemsMax || page.at(-1)?.id === paging.marker) return items;
      }
    },
    post: async (path, json) => jsonOf(await api.call('POST', path, { json })),
    put: async (path, json) => jsonOf(await api.call('PUT', path, { json })),
    patch: (path, json) => api.call('PATCH', path, { json }),
    delete: (path, query) => api.call('DELETE', path, { query }),
  };
  return api;
};

/** Microversion 2.91 is the last that generates key pairs. */
export const compute = createApi(`${apiPrefix.compute}/v2.1`, { 'openstack-api-version': 'compute 2.91' });
export const cinder = createApi(`${apiPrefix.volume}/v3`, { 'openstack-api-version': 'volume 3.66' });
export const glance = createApi(`${apiPrefix.image}/v2`);
export const neutron = createApi(`${apiPrefix.network}/v2.0`);
export const keystone = createApi(`${apiPrefix.identity}/v3`);
export const swift = createApi(`${apiPrefix.object}/v1`);
export const cluster = createApi(`${apiPrefix.cluster}/v1`);

/** A template tag that encodes each value as one path segment. */
export const path = (parts: TemplateStringsArray, ...values: readonly string[]): string =>
  String.raw({ raw: parts }, ...values.map(encodeURIComponent));

/** Like `Promise.all` over the values of an object. */
export const all = async <Parts extends Record<string, unknown>>(
  parts: Parts,
): Promise<{ [Name in keyof Parts]: Awaited<Parts[Name]> }> =>
  Object.fromEntries(
    await Promise.all(Object.entries(parts).map(async ([name, part]) => [name, await part])),
  );
