/** Answers that are a long stream of frames (`proto/disk-stream.ts`). */
import { encodeMessage, type StreamMessage } from '../../proto/disk-stream.ts';
import { asShoalError, type ShoalError } from '../../proto/error.ts';
import { hideHostPaths } from '../http/host-paths.ts';
import type { Runtime } from '../runtime/ports.ts';
import { exportBeatMs } from './limits.ts';

const message = (body: StreamMessage): Uint8Array => encodeMessage(body);

/** Keeps the connection open while `frames` is silent. The status is sent first, so a failure becomes the last message. */
export async function* streamFrames(
  { timers, log }: Runtime,
  action: string,
  frames: AsyncGenerator<Uint8Array>,
  showsPaths: (error: ShoalError) => boolean = () => false,
): AsyncGenerator<Uint8Array> {
  try {
    for (let next = frames.next(); ; ) {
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
