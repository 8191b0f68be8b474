/** Reads exact numbers of bytes from a socket. The socket is paused while nobody asks. */
import type { Duplex } from 'node:stream';
import { ShoalError } from '../../../../proto/error.ts';

export interface Reader {
  /** One call at a time. Throws ABORTED when the socket ends first. */
  take(length: number): Buffer | Promise<Buffer>;
}

const bufferedBytesMax = 256 * 1024;

export const openReader = (socket: Duplex): Reader => {
  const pieces: Buffer[] = [];
  let buffered = 0;
  let isEnded = false;
  let waiter: (PromiseWithResolvers<Buffer> & { readonly length: number }) | undefined;

  const cut = (length: number): Buffer => {
    const parts: Buffer[] = [];
    for (let left = length; left > 0; ) {
      const piece = pieces[0] as Buffer;
      parts.push(piece.subarray(0, left));
      if (piece.length > left) pieces[0] = piece.subarray(left);
      else pieces.shift();
      left -= piece.length;
    }
    buffered -= length;
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts, length);
  };
  const settle = (): void => {
    const waiting = waiter;
    if (!waiting || (buffered < waiting.length && !isEnded)) return;
    waiter = undefined;
    if (buffered >= waiting.length) waiting.resolve(cut(waiting.length));
    else waiting.reject(new ShoalError('ABORTED', 'The NBD client went away'));
  };
  const end = (): void => {
    isEnded = true;
    settle();
  };
  socket.on('end', end).on('close', end);
  socket.on('data', (piece: Buffer) => {
    pieces.push(piece);
    buffered += piece.length;
    settle();
    if (!waiter && buffered > bufferedBytesMax) socket.pause();
  });

  return {
    take(length) {
      if (buffered >= length) return cut(length);
      waiter = { ...Promise.withResolvers<Buffer>(), length };
      const { promise } = waiter;
      socket.resume();
      settle();
      return promise;
    },
  };
};
