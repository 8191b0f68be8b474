/**
 * The frames of a bulk link over a socket. A request is one frame, and so is its answer:
 *
 *     length of the head, 4 bytes | length of the body, 4 bytes | head, UTF-8 | body
 *
 * A body stays in the socket until the reader says where it goes.
 */
import type { Duplex } from 'node:stream';
import { ShoalError } from '../../../../proto/error.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { noteGarbage } from '../../../base/young-garbage.ts';
import { bulkErrorBytesMax, linkSliceBytes } from '../../limits.ts';

const lengthsBytes = 8;

export interface FrameHead {
  readonly head: string;
  readonly bodyBytes: number;
}

/** One read and one write at a time. Once the socket has closed they throw its error, and touch no bytes any more. */
export interface Frames {
  /** Skips what is left of the last body. */
  readHead(): Promise<FrameHead>;
  /** Fills `into` with the next bytes of the body. */
  readBody(into: Uint8Array): Promise<void>;
  skipBody(): Promise<void>;
  writeHead(frame: FrameHead): void;
  /** Resolves when the system has the bytes. */
  writeBody(bytes: Uint8Array): Promise<void>;
}

interface Wanted extends PromiseWithResolvers<void> {
  /** Undefined: the bytes are dropped. */
  readonly into: Uint8Array | undefined;
  readonly length: number;
  at: number;
}

export const openFrames = (socket: Duplex): Frames => {
  const arrived: Uint8Array[] = [];
  let wanted: Wanted | undefined;
  let bodyLeft = 0;
  let failure: unknown;
  let failWrite: ((failure: unknown) => void) | undefined;

  const deliver = (): void => {
    while (wanted && wanted.at < wanted.length && arrived[0]) {
      const piece = arrived[0];
      const length = Math.min(piece.length, wanted.length - wanted.at);
      const isWhole = length === piece.length;
      if (wanted.into) copyBytes(isWhole ? piece : piece.subarray(0, length), wanted.into, wanted.at);
      wanted.at += length;
      if (isWhole) arrived.shift();
      else arrived[0] = piece.subarray(length);
    }
    if (wanted && (wanted.at === wanted.length || failure)) {
      if (wanted.at === wanted.length) wanted.resolve();
      else wanted.reject(failure);
      wanted = undefined;
    }
    if (arrived.length > 0) socket.pause();
    else if (socket.isPaused()) socket.resume();
  };
  const read = (length: number, into?: Uint8Array): Promise<void> => {
    const next = { ...Promise.withResolvers<void>(), into, length, at: 0 };
    wanted = next;
    deliver();
    return next.promise;
  };
  const skipBody = async (): Promise<void> => {
    if (bodyLeft > 0) await read(bodyLeft);
    bodyLeft = 0;
  };
  const write = (bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      if (failure) return reject(failure);
      failWrite = reject;
      // After an error the socket closes, which rejects.
      socket.write(bytes, (error) => error || resolve());
    });

  socket.on('data', (piece: Uint8Array) => {
    noteGarbage(piece);
    arrived.push(piece);
    deliver();
  });
  socket.on('error', (error) => {
    failure ??= error;
  });
  socket.on('end', () => socket.destroy());
  socket.on('close', () => {
    failure ??= new Error('the connection closed');
    failWrite?.(failure);
    deliver();
  });

  return {
    skipBody,
    async readHead() {
      await skipBody();
      const lengths = Buffer.allocUnsafe(lengthsBytes);
      await read(lengthsBytes, lengths);
      const headBytes = lengths.readUInt32BE(0);
      if (headBytes > bulkErrorBytesMax)
        throw new ShoalError('TOO_LARGE', `Cannot receive a head of more than ${bulkErrorBytesMax} bytes`);
      const head = Buffer.allocUnsafe(headBytes);
      await read(headBytes, head);
      bodyLeft = lengths.readUInt32BE(4);
      return { head: head.toString(), bodyBytes: bodyLeft };
    },
    async readBody(into) {
      if (into.length > bodyLeft) throw new RangeError(`the body has only ${bodyLeft} bytes left`);
      bodyLeft -= into.length;
      await read(into.length, into);
    },
    writeHead({ head, bodyBytes }) {
      const bytes = Buffer.allocUnsafe(lengthsBytes + Buffer.byteLength(head));
      bytes.writeUInt32BE(bytes.write(head, lengthsBytes), 0);
      bytes.writeUInt32BE(bodyBytes, 4);
      socket.write(bytes);
    },
    async writeBody(bytes) {
      // In one piece TLS would hold an encrypted copy of all of it.
      for (let at = 0; at < bytes.length; at += linkSliceBytes)
        await write(bytes.subarray(at, at + linkSliceBytes));
    },
  };
};
