/** Calls to Compute in a recent microversion. */
import type { Method } from '../../proto/rest/route.ts';
import type { Client } from '../client.ts';

const headers = { 'OpenStack-API-Version': 'compute 2.93' };

/** Resolves with the answer's JSON, or null. */
export const callCompute = async <Answer>(
  api: Client,
  method: Method,
  path: string,
  json?: unknown,
): Promise<Answer> => {
  const answer = await api.fetch('compute', method, `/v2.1${path}`, { headers, json });
  return JSON.parse((await answer.text()) || 'null');
};

export interface FlavorRow {
  readonly id: string;
  readonly name: string;
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
  readonly extra_specs: Readonly<Record<string, string>>;
}

export const listFlavors = async (api: Client): Promise<FlavorRow[]> =>
  (await callCompute<{ flavors: FlavorRow[] }>(api, 'GET', '/flavors/detail?is_public=none')).flavors;
