/** A connection of the bulk channel that stops being HTTP (RFC 9110, 7.8): both ends of it. */
import type { Socket } from 'node:net';
import { overConnection, request } from '../../base/node-http.ts';
import { bulkServerIdleMs, dialTimeoutMs } from '../limits.ts';

/** Resolves when the other side speaks the protocol, in which this one has the first word. Else the socket is closed. */
export const askUpgrade = (socket: Socket, protocol: string): Promise<Socket> =>
  new Promise((resolve, reject) => {
    const headers = { connection: 'upgrade', upgrade: protocol };
    const fail = (error: Error): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(error);
    };
    const timer = setTimeout(() => fail(new Error(`no answer within ${dialTimeoutMs} ms`)), dialTimeoutMs);
    request({ createConnection: overConnection(socket), headers })
      .on('error', fail)
      .on('response', ({ statusCode }) => fail(new Error(`it answers ${statusCode} to ${protocol}`)))
      .on('upgrade', () => {
        clearTimeout(timer);
        resolve(socket);
      })
      .end();
  });

export const acceptUpgrade = (socket: Socket, protocol: string): void => {
  // A host that lost its power never closes it.
  socket.setTimeout(bulkServerIdleMs, () => socket.destroy());
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: ${protocol}\r\n\r\n`);
};
