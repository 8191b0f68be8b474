/** An image's bytes and size, from the answer of an outside store. */
import { ShoalError } from '../../../proto/error.ts';
import type { Answer } from '../../outbound/send.ts';
import type { ByteRange } from './port.ts';

export const rangeHeader = (range: ByteRange | undefined): Record<string, string> =>
  range ? { range: `bytes=${range.start}-${range.end - 1}` } : {};

async function* slice(
  body: AsyncIterable<Uint8Array>,
  { start, end }: ByteRange,
): AsyncGenerator<Uint8Array> {
  let at = 0;
  for await (const piece of body) {
    if (at + piece.length > start) yield piece.subarray(Math.max(0, start - at), end - at);
    at += piece.length;
    if (at >= end) return;
  }
}

const refuse = (answer: Answer, reason: string): never => {
  answer.discard();
  throw new ShoalError('UNREACHABLE', `The server ${reason}`);
};

/** Returns the answer, unless it is a failure or says that it holds other bytes than these. No range: all of them. */
const holding = (answer: Answer, range?: ByteRange): Answer => {
  const { status } = answer.ok();
  // Some Swift servers answer a HEAD with 204 and the object's length. The body of a 202 is a notice.
  if (status === 202 || ([204, 205].includes(status) && !Number(answer.header('content-length'))))
    refuse(answer, `sent no content (status ${status})`);
  if (status !== 206) return answer;
  const stated = /^bytes (\d+)-(\d+)\/(\d+|\*)$/i.exec(answer.header('content-range') ?? '');
  if (!stated) return answer;
  const [first, last = 0, total] = stated.slice(1).map(Number);
  const end = Math.min(range?.end ?? Number.POSITIVE_INFINITY, total || last + 1);
  return first === (range?.start ?? 0) && last + 1 >= end
    ? answer
    : refuse(answer, `sent another part than was asked for: ${stated[0]}`);
};

/** The bytes that were asked for, also from a server that ignores ranges. */
export const bodyOf = (answer: Answer, range: ByteRange | undefined): AsyncIterable<Uint8Array> =>
  holding(answer, range).status === 206 || !range ? answer.body : slice(answer.body, range);

/** The whole body, unless `check` throws for the length that the server states. */
export const checkedBody = (answer: Answer, check: (bytes: number) => void): AsyncIterable<Uint8Array> => {
  const length = Number(holding(answer).header('content-length')) || 0;
  try {
    check(length);
  } catch (thrown) {
    answer.discard();
    throw thrown;
  }
  return answer.body;
};

export const lengthOf = (answer: Answer): number => {
  holding(answer).discard();
  const length = Number(answer.header('content-length'));
  if (!Number.isSafeInteger(length))
    throw new ShoalError('UNREACHABLE', 'The server does not state the size');
  return length;
};
