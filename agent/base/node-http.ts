/**
 * Node's `http` without what an `import` of it brings along: that reads all its exports, WebSocket among them, for which node then
 * loads a whole HTTP client: 3 MB of heap in each agent.
 */
import type { Socket } from 'node:net';
import { getBuiltinModule } from 'node:process';

export const { createServer, request, STATUS_CODES } = getBuiltinModule('node:http');

/**
 * The `createConnection` of a request over a new, verified TLS connection. Node fails a request with "socket hang up"
 * if its socket has unread bytes, which on a pooled socket would be a stale answer. On a new one they are the server's
 * session tickets, so this turns the check off. Node has no public option for that.
 */
export const overConnection = (socket: Socket) => (): Socket => {
  const { _handle: handle } = socket as Socket & { readonly _handle: { hasPendingRead(): boolean } | null };
  if (handle) handle.hasPendingRead = () => false;
  return socket;
};
