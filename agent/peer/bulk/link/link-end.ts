/**
 * One end of a bulk link: a TLS connection that lives on a worker thread. It only moves bytes. The main thread decides who
 * may talk and what the answer is.
 *
 * A link uses the bulk port. Its client sends a greeting in place of a TLS record, so the server knows that it should pass the
 * socket to a thread. That thread repeats the greeting, and TLS begins.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, createServer, type TLSSocket } from 'node:tls';
import { ShoalError } from '../../../../proto/error.ts';
import { offloadObject, type Remote } from '../../../base/thread/offload.ts';
import { bulkClientIdleMs, bulkServerIdleMs, bulkTimeoutMs, dialTimeoutMs } from '../../limits.ts';
import { type FrameHead, type Frames, openFrames } from './frames.ts';

/** An agent without links takes it for a broken TLS record, and closes the connection. */
export const linkGreeting = 'shoal link 1\n';

/** This host's, as PEM. */
export interface Identity {
  readonly key: string;
  readonly certificate: string;
}

const linkEnd = ({ key, certificate }: Identity) => {
  // No authority signs host keys: the main thread checks the other side's key.
  const tlsOptions = { key, cert: certificate, minVersion: 'TLSv1.3', rejectUnauthorized: false } as const;
  const closed = Promise.withResolvers<unknown>();
  const sockets: Socket[] = [];
  let frames: Frames;

  const close = (error?: Error): void => {
    for (const socket of sockets) socket.destroy(error);
  };
  /** Closes the link when no byte has moved for so long. */
  const allowSilence = (ms: number): void => void sockets[0]?.setTimeout(ms);
  const use = <Made extends Socket>(socket: Made, silenceMs: number): Made => {
    allowSilence(0);
    sockets.unshift(socket);
    allowSilence(silenceMs);
    const timeOut = (): void => close(new ShoalError('TIMEOUT', `nothing came for ${socket.timeout} ms`));
    return socket.on('timeout', timeOut).on('error', closed.resolve).on('close', closed.resolve);
  };
  const secured = (socket: TLSSocket): Uint8Array | undefined => {
    frames = openFrames(socket);
    return socket.getPeerX509Certificate()?.raw;
  };
  const orClosed = <Result>(work: Promise<Result>): Promise<Result> =>
    Promise.race([
      work,
      closed.promise.then((error) =>
        Promise.reject(error instanceof Error ? error : new Error('it was closed')),
      ),
    ]);
  /** The client reads it only after it has sent all of its request. */
  const beginAnswer = async (frame: FrameHead): Promise<void> => {
    await frames.skipBody();
    frames.writeHead(frame);
  };

  return {
    /** Resolves with the other side's certificate, DER. Throws NOT_IMPLEMENTED if it is reached but takes no link. */
    async dial(address: { readonly host: string; readonly port: number }) {
      const plain = use(connect({ ...address, noDelay: true }), dialTimeoutMs);
      await orClosed(once(plain, 'connect'));
      plain.write(linkGreeting);
      const [reply] = await orClosed(once(plain, 'data')).catch(() => []);
      if (String(reply) !== linkGreeting) throw new ShoalError('NOT_IMPLEMENTED', 'it takes no link');
      const socket = use(connectTls({ ...tlsOptions, socket: plain }), dialTimeoutMs);
      await orClosed(once(socket, 'secureConnect'));
      allowSilence(bulkClientIdleMs);
      return secured(socket);
    },
    /** For a socket whose greeting has been read. Resolves as `dial`. */
    async accept(plain: Socket) {
      use(plain, bulkTimeoutMs).setNoDelay(true);
      await orClosed(new Promise((resolve) => plain.write(linkGreeting, resolve)));
      const server = createServer({ ...tlsOptions, requestCert: true, handshakeTimeout: bulkTimeoutMs });
      server.on('tlsClientError', () => close()).emit('connection', plain);
      const [socket] = await orClosed(once(server, 'secureConnection'));
      return secured(use(socket, bulkServerIdleMs));
    },
    /** Sends a request, and resolves with the head of its answer. */
    async ask(head: string, body: Uint8Array, timeoutMs: number): Promise<FrameHead> {
      allowSilence(timeoutMs);
      frames.writeHead({ head, bodyBytes: body.length });
      await frames.writeBody(body);
      const answer = await frames.readHead();
      if (answer.bodyBytes === 0) allowSilence(bulkClientIdleMs);
      return answer;
    },
    /** Resolves with the head of the next request. `answer`, which has no body, is that of the last one. */
    async nextRequest(answer?: string): Promise<FrameHead> {
      if (answer !== undefined) await beginAnswer({ head: answer, bodyBytes: 0 });
      return frames.readHead();
    },
    beginAnswer,
    write: (bytes: Uint8Array): Promise<void> => frames.writeBody(bytes),
    /** Reads a whole body into shared memory, or else into memory of its own, which it returns. */
    async read(into: Uint8Array | number, silenceAfterMs: number): Promise<Uint8Array | undefined> {
      const bytes = typeof into === 'number' ? new Uint8Array(into) : into;
      await frames.readBody(bytes);
      allowSilence(silenceAfterMs);
      return bytes === into ? undefined : bytes;
    },
    closed: (): Promise<void> => closed.promise.then(() => {}),
    [Symbol.dispose]: (): void => close(),
  };
};

export type LinkEnd = Remote<ReturnType<typeof linkEnd>>;

export const openLinkEnd: (identity: Identity) => LinkEnd = offloadObject(import.meta.url, linkEnd);
