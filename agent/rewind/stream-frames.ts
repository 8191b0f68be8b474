/** Answers that are a long stream of frames (`proto/disk-stream.ts`). */
import { briefResult, type CopyResult, missingNote, resultOf } from '../../proto/copy-result.ts';
import { encodeMessage, type StreamMessage } from '../../proto/disk-stream.ts';
import { asShoalError, type ShoalError } from '../../proto/error.ts';
import type { Call } from '../http/frame.ts';
import { hideHostPaths } from '../http/host-paths.ts';
import type { JournalEvent } from '../journal/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { exportBeatMs } from './limits.ts';

const message = (body: StreamMessage): Uint8Array => encodeMessage(body);

export type RecordResult = (result: CopyResult) => void;

/** Records that a stream begins, and gives the function that records its end. */
export const recordStream = (
  { record }: Pick<Call, 'record'>,
  action: string,
  target: string,
  detail?: JournalEvent['detail'],
): RecordResult => {
  record(action, target, detail, 'accepted');
  return (result) =>
    record(action, target, { ...detail, ...briefResult(result) }, result.isComplete ? 'done' : 'failed');
};

/** Records the result of `frames`, or their failure. A stream that the client leaves may have neither. */
export async function* withResult(
  frames: AsyncGenerator<Uint8Array, CopyResult>,
  recordResult: RecordResult,
): AsyncGenerator<Uint8Array, CopyResult> {
  try {
    const result = yield* frames;
    recordResult(result);
    return result;
  } catch (thrown) {
    recordResult(resultOf([{ notes: [missingNote(hideHostPaths(asShoalError(thrown).message))] }]));
    throw thrown;
  }
}

/** Keeps the connection open while `frames` is silent. The status is sent first, so a failure becomes the last message. */
export async function* streamFrames(
  { timers, log }: Runtime,
  action: string,
  frames: AsyncGenerator<Uint8Array, unknown>,
  showsPaths: (error: ShoalError) => boolean = () => false,
): AsyncGenerator<Uint8Array> {
  try {
    for (let next = frames.next(); ;) {
      const beat = Promise.withResolvers<undefined>();
      const cancel = timers.after(exportBeatMs, () => beat.resolve(undefined));
      const step = await Promise.race([next, beat.promise]).finally(cancel);
      if (step?.done) return;
      yield step?.value ?? message({ waiting: true });
      if (step) next = frames.next();
    }
  } catch (thrown) {
    const error = asShoalError(thrown);
    const isBug = error.code === 'INTERNAL';
    if (isBug) log.error('a streamed answer has failed', { action, error });
    const reason = showsPaths(error) ? error.message : hideHostPaths(error.message);
    const text = isBug ? `The ${action} has failed. The agent log has the reason` : reason;
    yield message({ error: { code: error.code, message: text } });
  } finally {
    await frames.return(undefined);
  }
}
