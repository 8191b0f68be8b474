/** Requests to the Image API that outlast a token, and a connection. */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Method } from '../../proto/rest/route.ts';
import { secondMs } from '../../proto/units.ts';
import type { CallOptions, Client } from '../client.ts';
import type { Image, TransferOptions } from './api.d.ts';

export type LogIn = () => Promise<Pick<Client, 'fetch'>>;

export interface Session {
  /** `options` is called for each attempt, because a body can be sent only once. */
  send(method: Method, path: string, options?: () => CallOptions): Promise<Response>;
  json<T>(method: Method, path: string, options?: CallOptions): Promise<T>;
  image(id: string): Promise<Image>;
}

export const imagePath = (id: string): string => `/v2/images/${encodeURIComponent(id)}`;

export const openSession = async (logIn: LogIn): Promise<Session> => {
  let client = await logIn();
  const send: Session['send'] = (method, path, options) =>
    client.fetch('image', method, path, options?.()).catch(async (thrown) => {
      if (!hasCode(thrown, 'NOT_AUTHENTICATED')) throw thrown;
      client = await logIn();
      return client.fetch('image', method, path, options?.());
    });
  const json: Session['json'] = async (method, path, options = {}) =>
    (await send(method, path, () => options)).json();
  return { send, json, image: (id) => json('GET', imagePath(id)) };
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
