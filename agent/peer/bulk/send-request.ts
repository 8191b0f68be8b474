/** The asking end of a bulk request. The request and its answer travel as rpc, and their long bodies on body connections. */
import { randomBytes } from 'node:crypto';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { type Body, bodyBytesMax, bulkMethods, type Part } from '../../../proto/message/bulk.ts';
import { parseMessage } from '../../../proto/message/chunk.ts';
import type { StreamEnd } from '../../base/byte-streams.ts';
import { bulkTimeoutMs, inlineBytesMax } from '../limits.ts';
import type { Bulk, BulkBody, BulkOptions, BulkRequest, Rpc } from '../port.ts';
import type { Bodies } from './answer-requests.ts';
import { canStream } from './body/streams.ts';
import { notServed } from './bulk-server.ts';

interface World {
  readonly rpc: Pick<Rpc, 'request'>;
  readonly bodies: Bodies;
}

/** The offer lasts as long as `held`. */
const offerBody = async (
  { sealer, server }: Bodies,
  to: HostId,
  plain: Uint8Array,
  held: DisposableStack,
): Promise<Body> => {
  if (plain.length <= inlineBytesMax) return plain;
  if (plain.length > bodyBytesMax)
    throw new ShoalError('TOO_LARGE', `Cannot send a body of more than ${bodyBytesMax} bytes`);
  const { bytes, key, tag } = held.use(await sealer.share(plain));
  return { ticket: held.use(server.offer(to, bytes)).ticket, length: bytes.length, key, tag };
};

/** Throws like `Bulk.request`. Undefined: the host is of an earlier release, and has done nothing. */
export const sendRequest = async (
  { rpc, bodies }: World,
  to: HostId,
  method: BulkRequest['method'],
  path: string,
  options: BulkOptions,
): Promise<Awaited<ReturnType<Bulk['request']>> | undefined> => {
  const { signal, timeoutMs = bulkTimeoutMs } = options;
  const id = randomBytes(8).toString('hex');
  const limits = { timeoutMs, isFrequent: true, ...(signal && { signal }) };
  /** Frees the other host's buffers now. If this is lost, they expire. */
  const end = (): void => void rpc.request(to, 'bulk.end', { id }, { isFrequent: true }).catch(() => {});
  const askNext = async (): Promise<Part> =>
    parseMessage('a part', bulkMethods.next.answer, await rpc.request(to, 'bulk.next', { id }, limits));

  /** `take` fetches one part. The other host prepares the next one meanwhile. */
  async function* each<T>(first: Part, take: (body: Body) => Promise<T>): AsyncGenerator<T, void> {
    let isComplete = false;
    try {
      for (let part: Part | undefined = first; part;) {
        const next: Promise<Part> | undefined = part.isLast ? undefined : askNext();
        // Its failure is thrown when its turn comes.
        next?.catch(() => {});
        if (part.body.length > 0) yield await take(part.body);
        part = await next;
      }
      isComplete = true;
    } finally {
      if (!isComplete) end();
    }
  }
  const writeTo = async (into: StreamEnd): Promise<void> => {
    try {
      const reply = await rpc.request(to, 'bulk.stream', { id }, limits);
      await bodies.client.stream(
        to,
        parseMessage('a stream', bulkMethods.stream.answer, reply),
        into,
        limits,
      );
      await askNext();
    } catch (thrown) {
      end();
      throw thrown;
    }
  };
  const bodyOf = (first: Part & { readonly canStream?: boolean }): BulkBody => ({
    ...(canStream && first.canStream && { writeTo }),
    [Symbol.asyncIterator]: () => each(first, (body) => bodies.client.read(to, body, limits)),
    async fill(buffer) {
      let at = 0;
      const take = (body: Body): Promise<number> => bodies.client.fill(to, body, buffer.subarray(at), limits);
      for await (const length of each(first, take)) at += length;
      return at;
    },
  });

  using held = new DisposableStack();
  const body = await offerBody(bodies, to, options.body ?? new Uint8Array(), held);
  const request = { id, method, path, headers: Object.entries(options.headers ?? {}), body };
  let reply: unknown;
  try {
    reply = await rpc.request(to, 'bulk.request', request, limits);
  } catch (thrown) {
    if (hasCode(thrown, 'NOT_IMPLEMENTED')) return undefined;
    // The answer may have been on its way.
    if (signal?.aborted || hasCode(thrown, 'TIMEOUT')) end();
    throw thrown;
  }
  const answer = parseMessage('an answer', bulkMethods.request.answer, reply);
  if (!answer) throw notServed(method, path);
  const length = answer.isLast && { 'content-length': String(answer.body.length) };
  return { headers: { ...Object.fromEntries(answer.headers), ...length }, body: bodyOf(answer) };
};
