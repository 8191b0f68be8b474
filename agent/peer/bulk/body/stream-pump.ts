/**
 * The worker thread's part of a stream: it moves bytes between a local socket or file and a body connection. They travel in
 * frames of a length, ciphertext and a tag. A key serves one stream, and the nonce counts its frames, so none can be repeated,
 * dropped or moved. An empty frame is the end.
 */
import { read, writeFile } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import { promisify } from 'node:util';
import { ShoalError } from '../../../../proto/error.ts';
import { native } from '../../../base/native/native.ts';
import { gcmNonceBytes, gcmTagBytes } from '../../../base/native/port.ts';
import { offloadObject } from '../../../base/thread/offload.ts';
import { streamPartBytes } from '../../limits.ts';

export interface PumpSettings {
  /** Descriptors. Those of sockets are the pump's from now on. */
  readonly wire: number;
  readonly local: { readonly fd: number; readonly isFile: boolean };
  /** Hex. */
  readonly key: string;
  readonly silenceMs: number;
  /** Begins the message of a failure of the connection. */
  readonly failure: string;
}

interface End {
  /** Valid until the next call, and empty at the end. */
  read(): Promise<Buffer>;
  write(bytes: Uint8Array): Promise<unknown>;
  /** Undefined for a file. */
  readonly socket?: Socket;
}

const lengthBytes = 4;

const fileEnd = (fd: number): End => {
  const buffer = Buffer.allocUnsafeSlow(streamPartBytes);
  return {
    read: async () =>
      buffer.subarray(0, (await promisify(read)(fd, buffer, 0, buffer.length, null)).bytesRead),
    write: (bytes) => promisify(writeFile)(fd, bytes),
  };
};

/** A write to a socket that has closed does nothing. */
const socketEnd = (fd: number, closed: () => Error): Required<End> => {
  const buffer = Buffer.allocUnsafeSlow(streamPartBytes);
  /** -1: the socket has closed. */
  let arrived = Promise.withResolvers<number>();
  const callback = (length: number): boolean => {
    arrived.resolve(length);
    return false;
  };
  const socket = new Socket({ fd, onread: { buffer, callback } } as SocketConstructorOpts);
  socket.on('error', () => {}).on('end', () => arrived.resolve(0));
  socket.on('close', () => arrived.resolve(-1));
  let isFirst = true;
  return {
    socket,
    async read() {
      if (!isFirst) {
        arrived = Promise.withResolvers();
        socket.resume();
      }
      isFirst = false;
      const length = socket.destroyed ? -1 : await arrived.promise;
      if (length < 0) throw closed();
      return buffer.subarray(0, length);
    },
    write: (bytes) => new Promise((written) => socket.write(bytes, written)),
  };
};

const pump = (settings: PumpSettings) => {
  const cut = (why: string, code: 'UNREACHABLE' | 'TIMEOUT' = 'UNREACHABLE'): ShoalError =>
    new ShoalError(code, `${settings.failure}: ${why}`);
  const closed = (): Error => {
    const cause = wire.socket.errored;
    return cause instanceof ShoalError ? cause : cut(cause?.message ?? 'the connection closed');
  };
  const wire = socketEnd(settings.wire, closed);
  const local = settings.local.isFile ? fileEnd(settings.local.fd) : socketEnd(settings.local.fd, closed);
  wire.socket.on('close', () => local.socket?.destroy());
  wire.socket.setTimeout(settings.silenceMs, () =>
    wire.socket.destroy(cut(`nothing moved for ${settings.silenceMs} ms`, 'TIMEOUT')),
  );

  const key = Buffer.from(settings.key, 'hex');
  const nonce = Buffer.alloc(gcmNonceBytes);
  let frames = 0;
  const nextNonce = (): Buffer => {
    nonce.writeUIntLE(frames++, 0, 6);
    return nonce;
  };
  const frame = Buffer.allocUnsafeSlow(lengthBytes + streamPartBytes + gcmTagBytes);

  return {
    async send(): Promise<void> {
      for (let isLast = false; !isLast;) {
        if (wire.socket.destroyed) throw closed();
        const piece = await local.read();
        const tagAt = frame.writeUInt32LE(piece.length) + piece.length;
        frame.set(native.encrypt(key, nextNonce(), piece, frame.subarray(lengthBytes, tagAt)), tagAt);
        if (await wire.write(frame.subarray(0, tagAt + gcmTagBytes))) throw closed();
        isLast = piece.length === 0;
      }
    },
    async receive(ticket: string): Promise<void> {
      let piece: Buffer = Buffer.alloc(0);
      const take = async (length: number): Promise<Buffer> => {
        for (let at = 0; at < length;) {
          if (piece.length === 0) piece = await wire.read();
          if (piece.length === 0) throw closed();
          const copied = piece.copy(frame, at, 0, length - at);
          [at, piece] = [at + copied, piece.subarray(copied)];
        }
        return frame.subarray(0, length);
      };
      await wire.write(Buffer.from(ticket, 'hex'));
      for (;;) {
        const length = (await take(lengthBytes)).readUInt32LE();
        const sealed = length <= streamPartBytes && (await take(length + gcmTagBytes));
        if (!sealed || !native.decrypt(key, nextNonce(), sealed.subarray(0, length), sealed.subarray(length)))
          throw cut('it was changed on its way');
        if (length === 0) return;
        await local.write(sealed.subarray(0, length));
      }
    },
    [Symbol.dispose](): void {
      wire.socket.destroy();
      local.socket?.destroy();
    },
  };
};

/** Disposing of it closes its sockets, which fails a call that is at work. */
export const openPump = offloadObject(import.meta.url, pump);
