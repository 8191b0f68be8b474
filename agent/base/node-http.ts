/**
 * Node's `http` without what an `import` of it brings along: that reads all its exports, WebSocket among them, for which node then
 * loads a whole HTTP client: 3 MB of heap in each agent.
 */
import type { Socket } from 'node:net';
import { getBuiltinModule } from 'node:process';

export const { createServer, request, STATUS_CODES } = getBuiltinModule('node:http');

/**
 * The `createConnection` of a request over a new, verified TLS connection. Node takes unread bytes for a stale answer on a
 * pooled socket, and fails the request with "socket hang up". Here they are the session tickets that follow a handshake.
 */
export const overConnection = (socket: Socket) => (): Socket => {
  const { _handle: handle } = socket as Socket & { readonly _handle: { hasPendingRead(): boolean } | null };
  if (handle) handle.hasPendingRead = () => false;
  return socket;
};
