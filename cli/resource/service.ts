/** JSON calls to the services, each in the version that the commands are written for. */
import type { ApiName, Method } from '../../proto/rest/route.ts';
import type { CallOptions, Client } from '../client.ts';

export type Query = NonNullable<CallOptions['query']>;

/** Resolves with the answer's JSON, or null if it has no body. */
export type Service = <Answer>(
  api: Client,
  method: Method,
  path: string,
  json?: unknown,
  query?: Query,
) => Promise<Answer>;

type Fetch = (...request: Parameters<Service>) => ReturnType<Client['fetch']>;

const fetching =
  (name: ApiName, root: string, microversion?: string): Fetch =>
  (api, method, path, json, query = {}) => {
    const headers = microversion ? { 'OpenStack-API-Version': `${name} ${microversion}` } : {};
    return api.fetch(name, method, root + path, { headers, json, query });
  };

const parsing =
  (fetch: Fetch): Service =>
  async (...request) =>
    JSON.parse((await (await fetch(...request)).text()) || 'null');

const service = (...where: Parameters<typeof fetching>): Service => parsing(fetching(...where));

export const fetchCompute = fetching('compute', '/v2.1', '2.93');
export const callCompute = parsing(fetchCompute);
/** Every release serves this version, and scripts rely on its form of a server. */
export const callBaseCompute = service('compute', '/v2.1');
export const callVolume = service('volume', '/v3', '3.66');
export const callNetwork = service('network', '/v2.0');
export const callIdentity = service('identity', '/v3');
