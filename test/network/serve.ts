/** The Network service behind a real HTTP server, with tables in memory. */
import type { ExecutionContext } from 'ava';
import { serveBalancerApi } from '../../agent/balancer/api/serve.ts';
import { openBalancers } from '../../agent/balancer/open-balancers.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { serveNetworkApi } from '../../agent/network/api/serve.ts';
import { openNetwork } from '../../agent/network/open-network.ts';
import { openServices } from '../../proto/client/client.ts';
import { ShoalError } from '../../proto/error.ts';
import { collectionPath } from '../../proto/rest/network.ts';
import { exchange } from '../fake/exchange.ts';
import { fakeRuntime } from '../fake/http.ts';
import { sharedRouter } from '../fake/shared-router.ts';
import { fakeTables } from '../fake/tables.ts';
import { sharedTables } from '../identity/hooked-tables.ts';
import { hostId } from '../membership/fake-network.ts';
import { testMembers } from '../table/network.ts';

const startApi = sharedRouter();

export const startNetworkApi = async (t: ExecutionContext, formatLevel?: number) => {
  const tables = fakeTables();
  const gossiped = [];
  const parts = {
    runtime: fakeRuntime(),
    tables: { ...tables, ...sharedTables(tables) },
    gossip: { publish: (_topic, ids) => gossiped.push(...ids), subscribe() {} },
    journal: { append() {} },
    members: testMembers(hostId(0), [hostId(0)]),
    formats: fixedFormats(formatLevel),
  };
  /** Rows and empty answers. */
  const reads = { count: 0 };
  const { registers } = parts.tables;
  parts.tables.registers = (schema) => {
    const inner = registers(schema);
    return {
      ...inner,
      get: (...key) => inner.get(...key).finally(() => reads.count++),
      async range(...range) {
        const page = await inner.range(...range);
        reads.count += page.entries.length || 1;
        return page;
      },
    };
  };
  const network = openNetwork(parts);
  const service = { ...network, topology: openBalancers({ ...parts, ...network }).topology };
  const events = [];
  const statistics = new Map();
  const api = await startApi((http) => {
    serveNetworkApi({ ...parts, store: service.store, http });
    serveBalancerApi({
      ...{ ...parts, store: service.store, http, journal: { append: (event) => events.push(event) } },
      statistics: async (id) => statistics.get(id) ?? [],
    });
  });
  t.teardown(api.stop);

  const call = async (method: string, path: string, body?: unknown, token = 'member:a', headers = {}) => {
    const all = { 'x-auth-token': token, 'content-type': 'application/json', ...headers };
    const answer = await exchange(`${api.url}/network/v2.0${path}`, method, all, JSON.stringify(body));
    return { status: answer.status, body: JSON.parse(answer.text || 'null') };
  };
  const create = async (kind: string, fields: object, token?: string) => {
    const { status, body } = await call('POST', collectionPath(kind), { [kind]: fields }, token);
    t.is(status, 201, JSON.stringify(body));
    return body[kind];
  };
  /** For the CLI's steps. */
  const clientOf = (token: string, projectId: string) => ({
    projectId,
    isAdmin: token.startsWith('admin'),
    ...openServices(async ({ path, headers, ...request }) => {
      const answer = await fetch(api.url + path, {
        ...request,
        headers: { ...headers, 'x-auth-token': token },
      });
      if (answer.ok) return answer;
      throw new ShoalError(answer.status === 404 ? 'NOT_FOUND' : 'CONFLICT', await answer.text());
    }),
  });
  return {
    gossiped,
    url: api.url,
    clientOf,
    runtime: parts.runtime,
    tables: parts.tables,
    events,
    statistics,
    service,
    call,
    create,
    reads,
  };
};
