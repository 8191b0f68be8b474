/** Serves the consoles of this host's machines to the other hosts. `remote-stream.ts` is the client. */
import { randomUUID } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { ShoalError } from '../../../proto/error.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime, Timers } from '../../runtime/ports.ts';
import type { Hypervisor } from '../hypervisor/port.ts';
import { pollMs, sessionIdleMs, sessionsPerServerMax } from './limits.ts';
import { type ConsoleRef, openTokens } from './tokens.ts';

interface Session {
  readonly serverId: string;
  readonly stream: Duplex;
  cancelExpiry?: () => void;
}

/** Waits up to `pollMs` for output. Empty if there was none, null at the end of the stream. */
const poll = async (timers: Timers, stream: Duplex): Promise<Uint8Array | null> => {
  const buffered: Uint8Array | null = stream.read();
  if (buffered || !stream.readable) return buffered;
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const cancel = timers.after(pollMs, () => resolve(null));
  stream.once('readable', resolve).once('close', resolve);
  await promise;
  cancel();
  stream.off('readable', resolve).off('close', resolve);
  return stream.read() ?? new Uint8Array();
};

/** Returns a function that closes all sessions. */
export const serveSessions = (runtime: Runtime, rpc: Rpc, hypervisor: Hypervisor): (() => void) => {
  const tokens = openTokens(runtime, rpc.self);
  const sessions = new Map<unknown, Session>();

  const keepAlive = (session: Session): void => {
    session.cancelExpiry?.();
    session.cancelExpiry = runtime.timers.after(sessionIdleMs, () => session.stream.destroy());
  };

  rpc.handle('console.token', async (_from, body) => {
    const { serverId, kind } = (body ?? {}) as ConsoleRef;
    if (!hypervisor.capabilities.consoles.includes(kind))
      throw new ShoalError('BAD_REQUEST', `The hypervisor ${hypervisor.name} has no console of this type`);
    const power = await hypervisor.power(serverId);
    if (power === 'running' || power === 'paused') return tokens.issue({ serverId, kind });
    throw new ShoalError('CONFLICT', `Cannot open the console of server ${serverId}: it is not running`);
  });

  rpc.handle('console.open', async (_from, token) => {
    const { serverId, kind } = tokens.verify(String(token));
    const session: Session = { serverId, stream: await hypervisor.openConsole(serverId, kind) };
    const others = [...sessions.values()].filter(
      (other) => other.serverId === serverId && !other.stream.destroyed,
    );
    if (others.length >= sessionsPerServerMax) {
      session.stream.destroy();
      throw new ShoalError(
        'RATE_LIMITED',
        `Server ${serverId} already has ${sessionsPerServerMax} open consoles`,
      );
    }
    const id = randomUUID();
    sessions.set(id, session);
    keepAlive(session);
    session.stream.once('close', () => {
      session.cancelExpiry?.();
      sessions.delete(id);
    });
    return id;
  });

  rpc.handle('console.read', (_from, id) => {
    const session = sessions.get(id);
    if (!session) return null;
    keepAlive(session);
    return poll(runtime.timers, session.stream);
  });

  rpc.handle('console.write', async (_from, body) => {
    const { id, bytes } = (body ?? {}) as Record<string, unknown>;
    if (!(bytes instanceof Uint8Array)) throw new ShoalError('BAD_REQUEST', 'Console input must be bytes');
    const session = sessions.get(id);
    if (session) await new Promise((resolve) => session.stream.write(bytes, resolve));
    return null;
  });

  rpc.handle('console.close', (_from, id) => {
    sessions.get(id)?.stream.destroy();
    return null;
  });

  return () => {
    for (const { stream } of sessions.values()) stream.destroy();
  };
};
