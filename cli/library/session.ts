/** Requests to the Image API that outlast a token, and a connection. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Service } from '../../proto/client/port.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Image as ImageAnswer } from '../../proto/rest/image-answers.ts';
import { secondMs } from '../../proto/units.ts';
import type { Image, TransferOptions } from './api.d.ts';

export type LogIn = () => Promise<{ readonly image: Service<'image'> }>;

export interface Session {
  /** `request` runs again after a new login, because a body can be sent only once. */
  run<T>(request: (glance: Service<'image'>) => Promise<T>): Promise<T>;
  image(id: string): Promise<Image>;
}

/** The public type knows the values of `status` and the formats. The cast fails if a field of it is missing. */
export const asImage = (answer: ImageAnswer): Image => answer as Image;

export const openSession = async (logIn: LogIn): Promise<Session> => {
  let client = await logIn();
  const run: Session['run'] = (request) =>
    request(client.image).catch(async (thrown) => {
      if (!hasCode(thrown, 'NOT_AUTHENTICATED')) throw thrown;
      client = await logIn();
      return request(client.image);
    });
  return {
    run,
    image: (image) => run((glance) => glance.call('GET /images/:image', { image })).then(asImage),
  };
};

const retrySecondsDefault = 120;
const pauseMsMax = 5 * secondMs;

/** `fetch` throws a TypeError with a cause when a body breaks off. */
export const isTransient = (thrown: unknown): boolean =>
  thrown instanceof ShoalError ? thrown.retryable : thrown instanceof TypeError && thrown.cause !== undefined;

export const retries = ({ retrySeconds = retrySecondsDefault, signal }: TransferOptions) => {
  let waitedMs = 0;
  return {
    progressed(): void {
      waitedMs = 0;
    },
    /** Waits before the next attempt, or throws the error if there is to be none. */
    async after(thrown: unknown): Promise<void> {
      if (!isTransient(thrown) || waitedMs >= retrySeconds * secondMs) throw thrown;
      const pauseMs = Math.min(pauseMsMax, 100 + waitedMs);
      waitedMs += pauseMs;
      await sleep(pauseMs, undefined, { signal });
    },
  };
};

/** An image at a URL has no hash until it has been fetched once. */
export const checkHash = (image: Image, sha512: string): Image => {
  if (image.os_hash_value && image.os_hash_value !== sha512)
    throw new ShoalError('UNPROCESSABLE', `The data does not match the checksum of image ${image.id}`);
  return image;
};
