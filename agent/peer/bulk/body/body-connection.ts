/** The receiving end of one body connection. The kernel reads each body straight into the caller's buffer, a long one on another thread. */
import { connect, type NetConnectOpts } from 'node:net';
import { ShoalError } from '../../../../proto/error.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { native } from '../../../base/native/native.ts';
import { bulkClientIdleMs, dialTimeoutMs } from '../../limits.ts';

export interface BodyConnection {
  /**
   * Fills `into`, one call at a time. A failure closes the connection, and nothing is written to `into` after it. Throws
   * TIMEOUT after `silenceMs` without a byte, what `close` was given, and the system's errors.
   */
  fetch(ticket: string, into: Uint8Array, silenceMs: number): Promise<void>;
  /** Of the last body. */
  receivedBytes(): number;
  close(reason?: unknown): void;
}

/** Node asks for the next buffer before the next body is known, so a body's first bytes land in one of this length. */
const firstBytes = 64;

export const openBodyConnection = (address: NetConnectOpts, closed: () => void): BodyConnection => {
  const first = Buffer.alloc(firstBytes);
  let wanted: (PromiseWithResolvers<void> & { readonly into: Uint8Array }) | undefined;
  let at = 0;
  let allowedMs = dialTimeoutMs;
  /** While another thread fills the rest of the body. It never rejects. */
  let filling: Promise<void> | undefined;

  const close = (reason: unknown = new Error('the connection closed')): void => {
    socket.destroy();
    const failed = wanted;
    wanted = undefined;
    // The caller gets its buffer back only when no thread writes to it.
    if (filling) void filling.then(() => failed?.reject(reason));
    else failed?.reject(reason);
    closed();
  };
  const allowSilence = (ms: number): void => {
    allowedMs = ms;
    socket.setTimeout(socket.connecting ? dialTimeoutMs : ms);
  };
  const complete = (): void => {
    wanted?.resolve();
    wanted = undefined;
    allowSilence(bulkClientIdleMs);
  };
  /** False if this thread has to read on. */
  const fillElsewhere = (rest: Uint8Array): boolean => {
    const transfer = native.transfer(socket, 'receive', rest, allowedMs);
    if (!transfer) return false;
    socket.setTimeout(0);
    filling = transfer.ended.then(
      () => {
        filling = undefined;
        if (socket.destroyed) return;
        at += rest.length;
        complete();
        socket.resume();
      },
      (error: NodeJS.ErrnoException) => (error.code === 'ETIMEDOUT' ? timedOut() : close(error)),
    );
    return true;
  };
  /** False pauses the socket. */
  const arrived = (length: number, buffer: Uint8Array): boolean => {
    if (!wanted || at + length > wanted.into.length) {
      close(new Error('more bytes came than were announced'));
      return false;
    }
    if (buffer === first) copyBytes(first.subarray(0, length), wanted.into, at);
    at += length;
    if (at < wanted.into.length) return !fillElsewhere(wanted.into.subarray(at));
    complete();
    return true;
  };
  const timedOut = (): void =>
    close(
      socket.connecting
        ? new Error(`no connection within ${dialTimeoutMs} ms`)
        : new ShoalError('TIMEOUT', `nothing came for ${allowedMs} ms`),
    );
  /** Node 26 asks a read buffer's memory whether it is detached, which throws for shared memory. So it is shown other memory. */
  const nextBuffer = (): Uint8Array =>
    wanted && !filling
      ? Object.defineProperty(wanted.into.subarray(at), 'buffer', { value: first.buffer })
      : first;
  const socket = connect({
    ...address,
    onread: { buffer: nextBuffer, callback: arrived },
  });
  socket.setNoDelay(true).on('connect', () => allowSilence(allowedMs));
  socket.on('timeout', timedOut).on('error', close);
  socket.on('end', () => close()).on('close', () => close());

  return {
    close,
    receivedBytes: () => at,
    fetch(ticket, into, silenceMs) {
      at = 0;
      if (socket.destroyed) return Promise.reject(new Error('the connection is closed'));
      wanted = { ...Promise.withResolvers<void>(), into };
      allowSilence(silenceMs);
      socket.write(Buffer.from(ticket, 'hex'));
      return wanted.promise;
    },
  };
};
