/** Cuts a connection that opens no stream. No ping watches it, and a host that has left its address sends no reset. */
import type { Connection, Stream } from '@libp2p/interface';
import { dialTimeoutMs, stallGraceMsMax, streamTimeoutsMax } from '../limits.ts';
import type { StallGrace } from '../stall-grace.ts';

/** `signal` aborts at the attempt's timeout, and `grace` has noted how late that came. */
type OpenStream = (connection: Connection, signal: AbortSignal, grace: StallGrace) => Promise<Stream>;

export const streamOpener = (protocol: string): OpenStream => {
  const missed = new WeakMap<Connection, { timeouts: number; graceMs: number }>();
  const noteTimeout = (connection: Connection, grace: StallGrace): void => {
    const before = missed.get(connection) ?? { timeouts: 0, graceMs: 0 };
    const timeouts = before.timeouts + 1;
    const graceMs = Math.min(before.graceMs + grace.ms, stallGraceMsMax);
    missed.set(connection, { timeouts, graceMs });
    if (timeouts >= streamTimeoutsMax + graceMs / dialTimeoutMs)
      connection.abort(new Error('it opens no stream'));
  };
  return async (connection, signal, grace) => {
    try {
      const stream = await connection.newStream(protocol, { signal });
      missed.delete(connection);
      return stream;
    } catch (thrown) {
      if (signal.aborted) noteTimeout(connection, grace);
      throw thrown;
    }
  };
};
