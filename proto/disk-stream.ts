/**
 * The parts of a disk that hold data, as a sequence of frames. Numbers are big endian.
 *
 *   offset (8 bytes) | length (4 bytes) | that many bytes
 *
 * An offset of all ones marks a message, whose bytes are JSON.
 */
import { openByteReader } from './byte-reader.ts';
import { type ErrorCode, ShoalError } from './error.ts';
import { MiB } from './units.ts';

export interface DataFrame {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export type Frame = DataFrame | { readonly message: string };

/** Any answer may have these messages. `waiting` only keeps the connection open, and `error` ends it. */
export type StreamMessage =
  { readonly waiting: true } | { readonly error: { readonly code: ErrorCode; readonly message: string } };

export const frameBytesMax = 4 * MiB;
const headBytes = 12;
const messageMark = 2n ** 64n - 1n;

const framed = (offset: bigint, bytes: Uint8Array): Uint8Array => {
  const frame = new Uint8Array(headBytes + bytes.length);
  const view = new DataView(frame.buffer);
  view.setBigUint64(0, offset);
  view.setUint32(8, bytes.length);
  frame.set(bytes, headBytes);
  return frame;
};

export const encodeData = ({ offset, bytes }: DataFrame): Uint8Array => framed(BigInt(offset), bytes);

export const encodeMessage = (message: object): Uint8Array =>
  framed(messageMark, new TextEncoder().encode(JSON.stringify(message)));

const malformed = (why: string): ShoalError =>
  new ShoalError('BAD_REQUEST', `Cannot read the disk's data: ${why}`);

/** Throws BAD_REQUEST. It does not close `source`. */
export async function* decodeFrames(source: AsyncIterable<Uint8Array>): AsyncGenerator<Frame> {
  const reader = openByteReader(source);
  for (;;) {
    const head = await reader.read(headBytes);
    if (head.length === 0) return;
    if (head.length < headBytes) throw malformed('it ends inside a frame');
    const view = new DataView(head.buffer);
    const [offset, length] = [view.getBigUint64(0), view.getUint32(8)];
    if (length === 0 || length > frameBytesMax)
      throw malformed(`a frame has ${length} bytes, and must have 1 to ${frameBytesMax}`);
    const bytes = await reader.read(length);
    if (bytes.length < length) throw malformed('it ends inside a frame');
    yield offset === messageMark
      ? { message: new TextDecoder().decode(bytes) }
      : { offset: Number(offset), bytes };
  }
}
