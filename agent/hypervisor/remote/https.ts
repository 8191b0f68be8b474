/**
 * HTTPS to one hypervisor. Each request has a connection of its own, whose certificate is verified before a byte is
 * sent. Redirects are not followed, so credentials go to the configured host alone. While the host has asked
 * for a pause with Retry-After, no connection is opened.
 */

import { once } from 'node:events';
import { readFile, stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { connect, type TLSSocket } from 'node:tls';
import { ShoalError } from '../../../proto/error.ts';
import { parseRetryAfterMs } from '../../../proto/retry-after.ts';
import { decodeText } from '../../../proto/text-file.ts';
import { secondMs } from '../../../proto/units.ts';
import { overConnection, request } from '../../base/node-http.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { fileBlocks } from './disk-files.ts';
import { answerBytesMax, pauseMsMax, pauseWaitMsMax } from './limits.ts';
import type { HttpsSettings } from './settings.ts';
import { type Watchdog, watchdog } from './timeouts.ts';

export interface HttpsRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | { readonly file: string };
}

export interface HttpsAnswer {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: AsyncIterable<Uint8Array>;
}

export interface Https {
  /** For URLs and the Host header. */
  readonly authority: string;
  /** Runs `read` on the answer, and then closes the connection. Throws UNREACHABLE or TIMEOUT. */
  send<T>(asked: HttpsRequest, signal: AbortSignal, read: (answer: HttpsAnswer) => Promise<T>): Promise<T>;
  /** For protocols that take over the connection. It stays open if `handshake` resolves in time. */
  upgrade<T>(signal: AbortSignal, handshake: (socket: TLSSocket) => Promise<T>): Promise<T>;
  /** For the answer to a handshake. Throws UNREACHABLE if it asks for a pause. */
  obeyPause(answer: IncomingMessage): void;
}

export const readText = async ({ body }: HttpsAnswer): Promise<string> => {
  const pieces: Uint8Array[] = [];
  let length = 0;
  for await (const piece of body) {
    length += piece.length;
    if (length > answerBytesMax) throw new Error(`its answer is longer than ${answerBytesMax} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
};

const plainHex = (fingerprint: string): string => fingerprint.replaceAll(':', '').toUpperCase();

const connectVerified = async (settings: HttpsSettings, signal: AbortSignal): Promise<TLSSocket> => {
  const { address, port = 443, caFile, fingerprint } = settings;
  const ca = caFile && decodeText(await readFile(caFile), { isLenient: true });
  signal.throwIfAborted();
  const socket = connect({
    host: address,
    port,
    ...(!isIP(address) && { servername: address }),
    ...(ca && { ca }),
    // The check is made below, where the refusal can show the certificate.
    rejectUnauthorized: false,
  }).on('error', () => undefined);
  signal.addEventListener('abort', () => socket.destroy(signal.reason), { once: true });
  await once(socket, 'secureConnect');
  const shown = socket.getPeerCertificate().fingerprint256 ?? 'none';
  const refuse = (reason: string): never => {
    socket.destroy();
    throw new Error(`its certificate ${reason}. The certificate's SHA-256 fingerprint is ${shown}`);
  };
  if (fingerprint && plainHex(fingerprint) !== plainHex(shown)) refuse('is not the one in the settings');
  if ((caFile || !fingerprint) && !socket.authorized) refuse(`is not trusted (${socket.authorizationError})`);
  return socket;
};

export const openHttps = (
  { clock, timers }: Pick<Runtime, 'clock' | 'timers'>,
  settings: HttpsSettings,
): Https => {
  const { address, port = 443 } = settings;
  const authority = `${isIP(address) === 6 ? `[${address}]` : address}:${port}`;

  let pausedUntilMs = Number.NEGATIVE_INFINITY;
  const pauseLeftMs = (): number => pausedUntilMs - clock.monotonicMs();
  const paused = (): ShoalError =>
    new ShoalError(
      'UNREACHABLE',
      `Cannot reach ${authority}: it has asked for a pause, which ends in ${Math.ceil(pauseLeftMs() / secondMs)} s`,
    );
  const obeyPause: Https['obeyPause'] = ({ statusCode = 0, headers }) => {
    const pauseMs = statusCode >= 400 && parseRetryAfterMs(headers['retry-after'], headers.date);
    if (!pauseMs) return;
    pausedUntilMs = Math.max(pausedUntilMs, clock.monotonicMs() + Math.min(pauseMs, pauseMsMax));
    throw paused();
  };

  const withConnection = async <T>(
    signal: AbortSignal,
    work: (socket: TLSSocket, limit: Watchdog) => Promise<T>,
  ): Promise<T> => {
    while (pauseLeftMs() > 0) {
      if (pauseLeftMs() > pauseWaitMsMax) throw paused();
      await timers.sleep(pauseLeftMs(), signal);
    }
    using limit = watchdog(timers, settings, signal);
    let socket: TLSSocket | undefined;
    try {
      socket = await connectVerified(settings, limit.signal);
      return await work(socket, limit);
    } catch (thrown) {
      socket?.destroy();
      limit.signal.throwIfAborted();
      if (thrown instanceof ShoalError) throw thrown;
      const { message, code } = thrown as NodeJS.ErrnoException;
      throw new ShoalError('UNREACHABLE', `Cannot reach ${authority}: ${message || code}`);
    }
  };

  return {
    authority,
    upgrade: withConnection,
    obeyPause,
    send: ({ method, path, headers, body = '' }, signal, read) =>
      withConnection(signal, async (socket, limit) => {
        const length = typeof body === 'string' ? Buffer.byteLength(body) : (await stat(body.file)).size;
        const outgoing = request({
          method,
          path,
          headers: { ...headers, host: authority, 'content-length': length },
          createConnection: overConnection(socket),
        }).on('error', () => undefined);
        const answered = once(outgoing, 'response');
        // A host may answer before it has the whole body, to refuse it or to say that it is ready.
        if (typeof body === 'string') outgoing.end(body);
        else pipeline(limit.watch(fileBlocks(body.file)), outgoing).catch(() => undefined);
        const [incoming] = (await answered) as [IncomingMessage];
        incoming.on('error', () => undefined);
        obeyPause(incoming);
        const answer = { status: incoming.statusCode ?? 0, headers: incoming.headers };
        return read({ ...answer, body: limit.watch(incoming) }).finally(() => socket.destroy());
      }),
  };
};
