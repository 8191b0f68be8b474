/** Frames over a socket of their own. As on a libp2p stream, those of one turn of the event loop leave in one write. */
import type { Duplex } from 'node:stream';
import { streamBufferBytesMax } from '../limits.ts';
import { departure } from '../transport/departure.ts';
import { frameHeadBytes, frameReader } from './frame-reader.ts';
import { type FrameStream, type FrameStreamEvents, takeFrames } from './frame-stream.ts';

export const frameSocket = (
  socket: Duplex,
  frameBytesMax: number,
  events: FrameStreamEvents,
): FrameStream => {
  const reader = frameReader(frameBytesMax);
  const queue: Uint8Array[] = [];
  let queuedBytes = 0;
  let closed = false;

  const end = (reason?: Error): void => {
    if (closed) return;
    closed = true;
    queue.length = 0;
    socket.destroy();
    events.close(
      reason ?? (reader.pendingBytes > 0 ? new Error('the socket ended inside a frame') : undefined),
    );
  };
  const flush = (): void => {
    while (queue.length > 0) socket.write(takeFrames(queue));
    queuedBytes = 0;
    // BUSY is an answer too: who asks on and reads nothing would fill this host with them.
    if (socket.writableLength > streamBufferBytesMax) end(new Error('the other side does not read'));
  };

  socket
    .on('error', end)
    .on('end', end)
    .on('close', () => end());
  socket.on('data', (piece: Uint8Array) => {
    try {
      for (const frame of reader.push(piece)) if (!closed) events.frame(frame);
    } catch (thrown) {
      end(thrown instanceof Error ? thrown : new Error(String(thrown)));
    }
  });
  // It may have ended while the caller waited for it to open; the events are over then.
  if (socket.destroyed) queueMicrotask(end);

  return {
    queuedBytes: () => queuedBytes + socket.writableLength,
    send(frame) {
      if (!socket.writable) return;
      queuedBytes += frameHeadBytes + frame.length;
      if (queue.push(frame) === 1) departure.first(flush);
    },
    close() {
      flush();
      socket.end();
    },
    abort: end,
  };
};
