/**
 * Writing an answer. The first piece of a streamed body is fetched before the head leaves, so a source that
 * fails at once still becomes an error status; one that fails later cuts the connection, because a short body
 * with a good end would be a lie.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { ShoalError } from '../../proto/error.ts';
import { WholeBytes } from '../base/whole-bytes.ts';
import { written } from '../base/written.ts';
import type { Head } from './head.ts';
import type { ApiAnswer } from './port.ts';

export interface OpenAnswer {
  readonly status: number;
  readonly head: Head;
  readonly whole?: Uint8Array;
  readonly rest?: AsyncIterator<Uint8Array>;
}

const isStream = (body: unknown): body is AsyncIterable<Uint8Array> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body;

/** Lets go of the first piece when it is taken: a slow client may take the next one much later. */
const startedWith = (
  first: IteratorResult<Uint8Array>,
  rest: AsyncIterator<Uint8Array>,
): AsyncIterator<Uint8Array> => {
  let held: IteratorResult<Uint8Array> | undefined = first;
  return {
    async next() {
      const piece = held;
      held = undefined;
      return piece ?? rest.next();
    },
    async return() {
      await rest.return?.();
      return { done: true, value: undefined };
    },
  };
};

const openStream = async (
  body: AsyncIterable<Uint8Array>,
  status: number,
  head: Head,
  isHead: boolean,
): Promise<OpenAnswer> => {
  const iterator = body[Symbol.asyncIterator]();
  if (isHead) {
    await iterator.return?.();
    return { status, head };
  }
  const first = await iterator.next();
  if (!first.done) return { status, head, rest: startedWith(first, iterator) };
  head.setDefault('Content-Length', '0');
  return { status, head };
};

/** Completes the head. Throws what the source of a streamed body throws before its first piece. */
export const openAnswer = (
  given: ApiAnswer['body'],
  status: number,
  head: Head,
  isHead: boolean,
): OpenAnswer | Promise<OpenAnswer> => {
  const body = given instanceof WholeBytes ? given.bytes : given;
  const empty = status === 204 || status === 304;
  if (body === undefined || body === null || body === '' || empty) {
    if (!empty && !isHead) head.set('Content-Length', '0');
    return { status, head };
  }
  const isBytes = body instanceof Uint8Array;
  if (!isBytes && isStream(body)) return openStream(body, status, head, isHead);
  // Bytes: with a text node would write the head in the text's encoding, and spoil what is not ASCII in it.
  const whole = isBytes
    ? body
    : Buffer.from(typeof body === 'string' && head.has('Content-Type') ? body : JSON.stringify(body));
  head.setDefault('Content-Type', isBytes ? 'application/octet-stream' : 'application/json');
  head.setDefault('Content-Length', String(whole.length));
  return isHead ? { status, head } : { status, head, whole };
};

/** Resolves when all is handed to the socket. Throws the error of a body's source after cutting the connection. */
export const sendAnswer = async (
  raw: IncomingMessage,
  reply: ServerResponse,
  answer: OpenAnswer,
): Promise<void> => {
  const { rest } = answer;
  if (reply.destroyed || raw.socket.destroyed) {
    await rest?.return?.();
    return;
  }
  reply.writeHead(answer.status, answer.head.fields());
  if (!rest) {
    reply.end(answer.whole);
    return;
  }
  try {
    for (let piece = await rest.next(); !piece.done; piece = await rest.next()) {
      await written(reply, piece.value);
      if (reply.destroyed) throw new ShoalError('ABORTED', 'Cannot send the body on: the client went away');
    }
    reply.end();
  } catch (error) {
    reply.destroy();
    await rest.return?.();
    throw error;
  }
};
