/** Reads an answer that is a long stream of frames. */
import { type DataFrame, decodeFrames, type StreamMessage } from '../proto/disk-stream.ts';
import { ShoalError } from '../proto/error.ts';

export const brokenOff = (action: string, cause?: unknown): ShoalError =>
  new ShoalError(
    'UNREACHABLE',
    `The ${action} has broken off, because the connection was lost. Run it again`,
    { cause },
  );

/** Each call gives the next frame. It skips `waiting`, and throws at an `error` and at the stream's end. */
export const frameReader = <Message extends object>(
  action: string,
  { body }: Pick<Response, 'body'>,
): (() => Promise<DataFrame | Message>) => {
  if (!body) throw brokenOff(action);
  const frames = decodeFrames(body);
  return async () => {
    for (;;) {
      const { done, value } = await frames
        .next()
        .catch((cause: unknown) => Promise.reject(brokenOff(action, cause)));
      if (done) throw brokenOff(action);
      if (!('message' in value)) return value;
      const next = JSON.parse(value.message) as StreamMessage;
      if ('error' in next) throw new ShoalError(next.error.code, next.error.message);
      if (!('waiting' in next)) return next as Message;
    }
  };
};
