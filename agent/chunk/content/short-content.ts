/**
 * Most uploads are short and go into the row that describes them. They need no buffers to be shared, no pieces under way while
 * more come and no thread that hashes, so the first bytes are gathered here, and only what is longer goes on to `write-content.ts`.
 */
import { hash } from 'node:crypto';
import { orAbort } from '../../base/or-abort.ts';
import type { DigestTexts } from '../digest/digest.ts';
import { inlineBytesDefault } from '../limits.ts';
import { type Content, contentLength, type WriteOptions, type Written } from '../port.ts';

type Source = AsyncIterable<Uint8Array>;

async function* resumed(begun: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield begun;
    for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
  } finally {
    await rest.return?.();
  }
}

/** All bytes of a source that ends before `bytesMax`, or one that gives them all once more. */
const gather = async (
  iterator: AsyncIterator<Uint8Array>,
  bytesMax: number,
  signal: AbortSignal | undefined,
): Promise<Uint8Array | Source> => {
  // Copied, as its source may write over a piece once it is asked for the next; into one buffer, as a client may send bytes one by one.
  let buffer = new Uint8Array();
  let length = 0;
  for (;;) {
    signal?.throwIfAborted();
    const next = await iterator.next();
    if (next.done) return buffer.subarray(0, length);
    const { value } = next;
    if (length + value.length > buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(length + value.length, 2 * buffer.length));
      larger.set(buffer.subarray(0, length));
      buffer = larger;
    }
    buffer.set(value, length);
    length += value.length;
    if (length > bytesMax) return resumed(buffer.subarray(0, length), iterator);
  }
};

/** Written into the row if it is short; else what is still to be written. Throws what the source throws, and the signal's reason. */
export const writeShort = async (
  source: Source,
  { bytesMax, inlineBytesMax = inlineBytesDefault, digests, vault, signal }: WriteOptions,
): Promise<Written | Source> => {
  if (inlineBytesMax === 0) return source;
  const iterator = source[Symbol.asyncIterator]();
  const gathering = gather(iterator, Math.min(inlineBytesMax, bytesMax), signal);
  const bytes = await (signal ? orAbort(gathering, signal) : gathering).catch((thrown: unknown) => {
    // Not waited for: it may hang.
    iterator.return?.()?.catch(() => {});
    throw thrown;
  });
  if (!(bytes instanceof Uint8Array)) return bytes;
  const texts: DigestTexts = {};
  for (const name of digests) texts[name] = hash(name, bytes);
  const content: Content = { kind: 'inline', ...(vault?.seal(bytes) ?? { bytes }) };
  return { content, length: contentLength(content), digests: texts };
};
