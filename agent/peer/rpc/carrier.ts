/** What the two ends of rpc run on, and how frames are written there. */
import type { Duplex } from 'node:stream';
import type { Stream } from '@libp2p/interface';
import { directFrames } from '../../../proto/message/direct-frame.ts';
import { decodeFrame, encodeFrame, type PeerFrame } from '../../../proto/message/peer-frame.ts';
import { frameBytesMax } from '../limits.ts';
import { frameSocket } from './frame-socket.ts';
import { type FrameStream, type FrameStreamEvents, frameStream } from './frame-stream.ts';

export interface Carrier {
  /** Once. */
  open(events: FrameStreamEvents): FrameStream;
  encode(frame: PeerFrame): Uint8Array;
  /** Undefined for bytes that are no frame. */
  decode(bytes: Uint8Array): PeerFrame | undefined;
}

export const streamCarrier = (stream: Stream): Carrier => ({
  open: (events) => frameStream(stream, frameBytesMax, events),
  encode: encodeFrame,
  decode: decodeFrame,
});

/** Of a direct link. */
export const socketCarrier = (socket: Duplex): Carrier => ({
  open: (events) => frameSocket(socket, frameBytesMax, events),
  encode: (frame) => directFrames.encode(frame, Buffer.allocUnsafe),
  decode: (bytes) => decodeFrame(bytes, directFrames),
});
