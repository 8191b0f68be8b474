/** A client of the admin socket of the agent in a data directory. It needs no login. */
import { closeSync, openSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { adminSocketFolder, adminSocketPath } from '../proto/admin-socket.ts';
import { type ErrorCode, errorTable, ShoalError } from '../proto/error.ts';
import { clusterRoutes } from '../proto/rest/cluster.ts';
import { apiPrefix, type Route } from '../proto/rest/route.ts';
import type { CallOptions, Client } from './client.ts';

export type Operator = Pick<Client, 'call'>;

export interface LocalOperator extends Operator {
  /** For an answer that goes on. It is the caller's to read or destroy. */
  stream(route: Route, options?: CallOptions): Promise<IncomingMessage>;
}

/** A frozen agent accepts connections and never answers. */
const pingTimeoutMs = 10_000;

const targetOf = (route: Route, { params = {}, query = {} }: CallOptions): string => {
  const path = route.path.replace(/:(\w+)/g, (_, name: string) => encodeURIComponent(params[name] ?? ''));
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value]],
  );
  return `${apiPrefix[route.api]}${path}?${new URLSearchParams(pairs)}`;
};

const send = async (directory: string, route: Route, options: CallOptions): Promise<IncomingMessage> => {
  const folder = openSync(join(directory, adminSocketFolder), 'r');
  try {
    return await new Promise<IncomingMessage>((resolve, reject) => {
      request({
        socketPath: adminSocketPath(folder),
        // No connection pool: the same descriptor number may stand for another directory next time.
        agent: false,
        method: route.method,
        path: targetOf(route, options),
        // The socket accepts any token.
        headers: { 'x-auth-token': 'local', 'content-type': 'application/json' },
        signal: options.signal,
      })
        .on('response', resolve)
        .on('error', reject)
        .end(JSON.stringify(options.json));
    });
  } finally {
    closeSync(folder);
  }
};

const unreachable = (directory: string, cause: NodeJS.ErrnoException): ShoalError => {
  const action = `Cannot reach the agent in ${directory}`;
  if (cause.code === 'EACCES')
    return new ShoalError('FORBIDDEN', `${action}: permission denied. Run the command with sudo`, { cause });
  const why =
    cause.code === 'ENOENT' || cause.code === 'ECONNREFUSED'
      ? 'it is not running, or still starting. Start it with "systemctl start shoal" or "shoal agent"'
      : 'it does not answer. See its log';
  return new ShoalError('UNREACHABLE', `${action}: ${why}`, { cause });
};

/** Throws UNREACHABLE if no agent answers, FORBIDDEN if this user may not open the socket. */
export const connectAdminSocket = async (directory: string): Promise<LocalOperator> => {
  const fail = (cause: NodeJS.ErrnoException): never => {
    throw unreachable(directory, cause);
  };
  const operator: LocalOperator = {
    async stream(route, options = {}) {
      const response = await send(directory, route, options).catch(fail);
      if ((response.statusCode ?? 500) < 400) return response;
      const { error } = JSON.parse(await text(response).catch(fail)) as {
        error: { code: ErrorCode; message: string };
      };
      throw new ShoalError(error.code in errorTable ? error.code : 'INTERNAL', error.message);
    },
    async call(route, options) {
      const body = await text(await operator.stream(route, options)).catch(fail);
      return body === '' ? undefined : JSON.parse(body);
    },
  };
  await operator.call(clusterRoutes.ping, { signal: AbortSignal.timeout(pingTimeoutMs) });
  return operator;
};
