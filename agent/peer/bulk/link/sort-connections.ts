/** Links and HTTPS on one port. The first bytes tell them apart. */
import type { Server, Socket } from 'node:net';
import { bulkTimeoutMs } from '../../limits.ts';
import { linkGreeting } from './link-end.ts';

const greeting = Buffer.from(linkGreeting);

/** Returns a function that closes the connections that have not been sorted yet. */
export const sortConnections = (server: Server, acceptLink: (socket: Socket) => void): (() => void) => {
  const [startTls] = server.listeners('connection') as ((socket: Socket) => void)[];
  const silent = new Set<Socket>();
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    const close = (): void => void socket.destroy();
    silent.add(socket);
    socket.on('error', close).on('end', close).setTimeout(bulkTimeoutMs, close);
    socket.once('close', () => silent.delete(socket));
    socket.once('data', (first: Buffer) => {
      silent.delete(socket);
      socket.off('end', close).setTimeout(0, close).pause();
      if (first.equals(greeting)) return acceptLink(socket);
      socket.unshift(first);
      startTls?.call(server, socket);
    });
  });
  return () => {
    for (const socket of silent) socket.destroy();
  };
};
