/** Cuts the body of an answer into the parts in which it travels. */
import { bodyBytesMax } from '../../../proto/message/bulk.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { streamGatherMs, streamPartBytes } from '../limits.ts';
import type { BulkAnswer } from '../port.ts';

/** The bytes are valid until the next part is asked for. */
export interface PlainPart {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * A piece that is the whole answer is its one part. The pieces of a stream are gathered, as each part costs a round trip.
 * Throws what the source throws. The source is closed when this ends or is returned.
 */
export async function* partsOf(
  timers: Runtime['timers'],
  { headers = {}, body = new Uint8Array() }: BulkAnswer,
): AsyncGenerator<PlainPart, void> {
  const isWhole = body instanceof Uint8Array;
  const statedBytes = isWhole ? body.length : Number(headers['content-length']);
  const source = isWhole ? [body].values() : body[Symbol.asyncIterator]();
  let gathered: Uint8Array | undefined;
  let length = 0;
  let late: PromiseWithResolvers<'late'> | undefined;
  let cancelTimer = (): void => {};
  const takePart = (isLast = false): PlainPart => {
    const bytes = gathered?.subarray(0, length) ?? new Uint8Array();
    cancelTimer();
    [length, late] = [0, undefined];
    return { bytes, isLast };
  };
  try {
    for (;;) {
      const next = Promise.resolve(source.next());
      if (late && (await Promise.race([late.promise, next])) === 'late') yield takePart();
      const { done, value } = await next;
      if (done) return yield takePart(true);
      if (!gathered && value.length === statedBytes && statedBytes <= bodyBytesMax)
        return yield { bytes: value, isLast: true };
      gathered ??= Buffer.allocUnsafeSlow(streamPartBytes);
      for (let at = 0; at < value.length;) {
        const slice = value.subarray(at, at + gathered.length - length);
        gathered.set(slice, length);
        [at, length] = [at + slice.length, length + slice.length];
        if (length === gathered.length) yield takePart();
      }
      if (late || length === 0) continue;
      late = Promise.withResolvers();
      cancelTimer = timers.after(streamGatherMs, () => late?.resolve('late'));
    }
  } finally {
    cancelTimer();
    // Not awaited: a source that is waiting for its next piece returns only after that.
    Promise.resolve(source.return?.()).catch(() => {});
  }
}
