/**
 * HTTPS and HTTP on one port. The first byte tells them apart: a TLS connection starts with a handshake record, and no
 * HTTP method starts with that byte. A plain connection then goes to Node's parser as if nobody had looked.
 */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions } from 'node:tls';
import type { Certificates } from '../frontend.ts';
import { headersTimeoutMs } from '../limits.ts';

/** RFC 8446, 5.1. */
const handshakeRecord = 22;

/** Returns a function that closes the connections that have not sent a byte or finished their handshake yet. */
export const acceptTls = (server: Server, certificates: Certificates): (() => void) => {
  const [serveHttp] = server.listeners('connection') as ((socket: Socket) => void)[];
  /** By the client's address and port, which a TLS socket shares with the socket below it. */
  const opening = new Map<string, Socket>();
  const keyOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort}`;
  const serve = (socket: Socket): void => {
    opening.delete(keyOf(socket));
    serveHttp?.call(server, socket);
  };

  const tls = createServer(
    {
      ALPNProtocols: ['http/1.1', 'http/1.0'],
      handshakeTimeout: headersTimeoutMs,
      SNICallback: (name, done) => done(null, certificates.forName(name)),
    },
    serve,
  ).on('tlsClientError', (_error, socket) => socket.destroy());
  let loaded: SecureContextOptions | undefined;
  const startHandshake = (socket: Socket): void => {
    const current = certificates.fallback();
    if (current && current !== loaded) tls.setSecureContext(current);
    loaded = current;
    // As in Node's HTTPS server. Otherwise a client that leaves during the handshake holds its socket until the timeout.
    socket.allowHalfOpen = false;
    tls.emit('connection', socket);
  };

  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    const key = keyOf(socket);
    const close = (): void => void socket.destroy();
    opening.set(key, socket);
    socket.on('error', close).on('end', close).setTimeout(headersTimeoutMs, close);
    socket.once('close', () => opening.get(key) === socket && opening.delete(key));
    socket.once('data', (first: Buffer) => {
      socket.off('end', close).setTimeout(0, close).pause().unshift(first);
      if (first[0] === handshakeRecord) return startHandshake(socket);
      serve(socket);
      socket.resume();
    });
  });
  return () => {
    for (const socket of opening.values()) socket.destroy();
  };
};
