/**
 * A console on any host, as a stream over the hosts' authenticated rpc. At most one read and one write are in
 * flight, which keeps the bytes in order and gives backpressure. A failed call ends the stream; none is retried.
 */
import { Duplex } from 'node:stream';
import type { Rpc } from '../../peer/port.ts';
import { callTimeoutMs } from './limits.ts';
import { issuerOf } from './tokens.ts';

export const openRemoteStream = async (rpc: Rpc, token: string): Promise<Duplex> => {
  const host = issuerOf(token);
  const call = (method: string, body: unknown): Promise<unknown> =>
    rpc.request(host, method, body, { timeoutMs: callTimeoutMs });
  const id = await call('console.open', token);

  const nextOutput = async (stream: Duplex): Promise<Uint8Array | null> => {
    while (!stream.destroyed) {
      const bytes = await call('console.read', id);
      if (!(bytes instanceof Uint8Array)) break;
      if (bytes.length > 0) return bytes;
    }
    return null;
  };

  return new Duplex({
    read() {
      nextOutput(this).then(
        (bytes) => this.push(bytes),
        (error: Error) => this.destroy(error),
      );
    },
    write(bytes: Uint8Array, _encoding, done) {
      call('console.write', { id, bytes }).then(() => done(), done);
    },
    destroy(error, done) {
      rpc.notify(host, 'console.close', id);
      done(error);
    },
  });
};
