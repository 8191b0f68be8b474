/**
 * Frames on a link between disk processes. They are those of rpc, but a body's field `bytes` travels beside the msgpack,
 * so that it is copied once at each end, between pooled buffers.
 *
 *     length of the rest (4) | length of the payload + 1, or 0 without one (4) | payload | rpc frame
 */
import type { Duplex } from 'node:stream';
import { decodeFrame, frameKind, type PeerFrame, peerFrames } from '../../../proto/message/peer-frame.ts';
import { frameBytesMax, streamBufferBytesMax } from '../../peer/limits.ts';
import type { Carrier } from '../../peer/rpc/carrier.ts';
import { asBuffer } from '../blocks.ts';
import { giveBuffer, takeBuffer } from '../buffers.ts';
import { openReader } from '../nbd/reader.ts';

const wordBytes = 4;

const hasBody = ([kind]: PeerFrame): boolean => kind === frameKind.request || kind === frameKind.answer;
const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

export const payloadOf = (body: unknown): Uint8Array | undefined =>
  isRecord(body) && body.bytes instanceof Uint8Array ? body.bytes : undefined;

/** With its length in front. The payload of an answer goes back to the pool, because its handler has ended. */
export const encodeLinkFrame = (frame: PeerFrame): Uint8Array => {
  const body = hasBody(frame) ? frame.at(-1) : undefined;
  const payload = payloadOf(body);
  const rest = peerFrames.encode(
    payload ? [...frame.slice(0, -1), { ...(body as object), bytes: null }] : frame,
    Buffer.allocUnsafe,
  );
  const bytes = takeBuffer(2 * wordBytes + (payload?.length ?? 0) + rest.length);
  bytes.writeUInt32BE(bytes.length - wordBytes);
  bytes.writeUInt32BE(payload ? payload.length + 1 : 0, wordBytes);
  bytes.set(rest, bytes.length - rest.length);
  if (payload) bytes.set(payload, 2 * wordBytes);
  if (payload && frame[0] === frameKind.answer) giveBuffer(payload);
  return bytes;
};

/** Of what follows the length. Undefined for bytes that are no frame. The payload is a view of them. */
export const decodeLinkFrame = (bytes: Uint8Array): PeerFrame | undefined => {
  if (bytes.length < wordBytes) return undefined;
  const mark = asBuffer(bytes).readUInt32BE();
  const end = wordBytes + Math.max(0, mark - 1);
  const frame = decodeFrame(bytes.subarray(end));
  if (!frame || mark === 0) return frame;
  const body = frame.at(-1);
  if (!hasBody(frame) || !isRecord(body)) return undefined;
  body.bytes = bytes.subarray(wordBytes, end);
  return frame;
};

export const linkCarrier = (socket: Duplex): Carrier => ({
  encode: encodeLinkFrame,
  decode: decodeLinkFrame,
  open(events) {
    const reader = openReader(socket);
    let isClosed = false;
    const end = (reason: unknown): void => {
      if (isClosed) return;
      isClosed = true;
      socket.destroy();
      events.close(reason instanceof Error ? reason : undefined);
    };
    const receive = async (): Promise<void> => {
      while (!socket.destroyed) {
        const length = (await reader.take(wordBytes)).readUInt32BE();
        if (length === 0 || length > frameBytesMax)
          throw new RangeError(`frame of ${length} bytes, allowed are 1 to ${frameBytesMax}`);
        const frame = await reader.take(length);
        if (!socket.destroyed) events.frame(frame);
      }
    };
    socket.on('error', end);
    receive().then(end, end);
    return {
      queuedBytes: () => socket.writableLength,
      send(frame) {
        if (!socket.writable) return;
        // Frames that are ready together leave in one system call.
        if (socket.writableCorked === 0) {
          socket.cork();
          process.nextTick(() => socket.uncork());
        }
        socket.write(frame, (error) => error || giveBuffer(frame));
        if (socket.writableLength > streamBufferBytesMax) end(new Error('the other side does not read'));
      },
      close: () => void socket.end(),
      abort: end,
    };
  },
});
