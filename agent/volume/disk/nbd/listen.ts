/** Serves a device on a Unix socket. It is bound through its open directory, so its path may be of any length. */
import { once } from 'node:events';
import { closeSync, constants, lchownSync, lstatSync, openSync, type Stats } from 'node:fs';
import { rm } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { basename, dirname, isAbsolute } from 'node:path';
import { ShoalError } from '../../../../proto/error.ts';
import type { Log } from '../../../runtime/ports.ts';
import { nbdConnectionsMax } from '../limits.ts';
import { serveConnection } from './connection.ts';
import type { Listen } from './port.ts';

/** With `/proc/self/fd/N/` before it, a name must fit the 107 bytes of a socket address. */
const nameBytesMax = 80;

const statOf = (path: string): Stats | undefined => {
  try {
    return lstatSync(path);
  } catch {
    return undefined;
  }
};

/** Removes a socket that a dead process left. Anything else at the path stays. */
const clearPath = async (path: string, shown: string): Promise<void> => {
  const found = statOf(path);
  if (!found) return;
  if (!found.isSocket())
    throw new ShoalError('CONFLICT', `Cannot listen on ${shown}: it exists and is not a socket`);
  const probe = connect(path);
  const isLive = await once(probe, 'connect').then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code !== 'ECONNREFUSED',
  );
  probe.destroy();
  if (isLive) throw new ShoalError('CONFLICT', `Cannot listen on ${shown}: it is in use`);
  await rm(path, { force: true });
};

export const listenOnSocket =
  (log: Log): Listen =>
  async (path, owner, device) => {
    if (!isAbsolute(path) || Buffer.byteLength(basename(path)) > nameBytesMax)
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot listen on ${JSON.stringify(path)}: it must be absolute, with a file name of at most ${nameBytesMax} bytes`,
      );
    const connections = new Set<Socket>();
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      connections.add(socket);
      socket.on('close', () => connections.delete(socket));
      void serveConnection(socket, device, log);
    });
    server.maxConnections = nbdConnectionsMax;
    let directory: number | undefined;
    const address = (): string => `/proc/self/fd/${directory}/${basename(path)}`;
    const close = (): void => {
      // This removes the socket by its address, so the directory must still be open.
      server.close();
      for (const socket of connections) socket.destroy();
      if (directory !== undefined) closeSync(directory);
      directory = undefined;
    };
    try {
      directory = openSync(dirname(path), constants.O_DIRECTORY);
      await clearPath(address(), path);
      // With the mask the socket is never open to others, and there is no chmod that could follow a link.
      const mask = process.umask(0o177);
      try {
        server.listen(address());
      } finally {
        process.umask(mask);
      }
      await once(server, 'listening');
      if (owner) lchownSync(address(), owner.uid, owner.gid);
    } catch (cause) {
      close();
      if (cause instanceof ShoalError) throw cause;
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot listen on ${path}: ${(cause as NodeJS.ErrnoException).code}`,
        { cause },
      );
    }
    server.on('error', (error) => log.warn('an NBD socket failed', { path, error }));
    const own = statOf(address());
    return {
      close,
      async isAt(wanted, { uid, gid } = { uid: -1, gid: -1 }) {
        const found = wanted === path && server.listening ? statOf(path) : undefined;
        if (!found?.isSocket() || found.ino !== own?.ino) return false;
        if (uid >= 0 && (found.uid !== uid || found.gid !== gid)) lchownSync(address(), uid, gid);
        return true;
      },
    };
  };
