/** Reads exact numbers of bytes from a socket. The socket is paused while nobody asks. */

import type { Duplex } from 'node:stream';
import { ShoalError } from '../../../proto/error.ts';
import { noteGarbage } from '../../base/young-garbage.ts';
import { takeBuffer } from '../buffers.ts';

export interface Reader {
  /** One call at a time. Throws ABORTED when the socket ends first. The result may be passed to `giveBuffer`. */
  take(length: number): Buffer | Promise<Buffer>;
}

const bufferedBytesMax = 256 * 1024;

export const openReader = (socket: Duplex): Reader => {
  const pieces: Buffer[] = [];
  let buffered = 0;
  let isEnded = false;
  let waiter: (PromiseWithResolvers<Buffer> & { readonly bytes: Buffer; filled: number }) | undefined;

  /** Up to `length` bytes of the first piece. */
  const cut = (first: Buffer, length: number): Buffer => {
    if (first.length > length) pieces[0] = first.subarray(length);
    else pieces.shift();
    buffered -= Math.min(first.length, length);
    return first.subarray(0, length);
  };
  const settle = (): void => {
    const waiting = waiter;
    if (!waiting) return;
    const { bytes } = waiting;
    while (pieces[0] && waiting.filled < bytes.length)
      waiting.filled += cut(pieces[0], bytes.length - waiting.filled).copy(bytes, waiting.filled);
    if (waiting.filled < bytes.length && !isEnded) return;
    waiter = undefined;
    if (waiting.filled === bytes.length) waiting.resolve(bytes);
    else waiting.reject(new ShoalError('ABORTED', 'The other side went away'));
  };
  const end = (): void => {
    isEnded = true;
    settle();
  };
  socket.on('end', end).on('close', end);
  socket.on('data', (piece: Buffer) => {
    noteGarbage(piece);
    pieces.push(piece);
    buffered += piece.length;
    settle();
    if (!waiter && buffered > bufferedBytesMax) socket.pause();
  });

  return {
    take(length) {
      if (pieces[0] && pieces[0].length >= length) return cut(pieces[0], length);
      waiter = { ...Promise.withResolvers<Buffer>(), bytes: takeBuffer(length), filled: 0 };
      const { promise } = waiter;
      settle();
      if (waiter) socket.resume();
      return promise;
    },
  };
};
