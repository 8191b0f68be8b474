/** Requests and answers on a bulk link, as the main thread sees them. */
import { X509Certificate } from 'node:crypto';
import type { Transferable } from 'node:worker_threads';
import { ShoalError } from '../../../../proto/error.ts';
import type { HostId } from '../../../../proto/ids.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { isShared } from '../../../base/thread/offload.ts';
import { linkBodyBytesMax } from '../../limits.ts';
import type { BulkBody } from '../../port.ts';
import { hostIdOfCertificate } from '../certificate.ts';
import type { LinkEnd } from './link-end.ts';

/** A request has a method and a path. An answer has neither, and may be an error. */
export interface LinkHead {
  readonly method?: string;
  readonly path?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly error?: { readonly code: string; readonly message: string; readonly details: unknown };
}

const isText = (value: unknown): boolean => typeof value === 'string';
const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

const isHead = (head: unknown): head is LinkHead => {
  if (!isRecord(head) || !isRecord(head.headers)) return false;
  const { method = '', path = '', error = { code: '', message: '' } } = head;
  return (
    isRecord(error) && [method, path, error.code, error.message, ...Object.values(head.headers)].every(isText)
  );
};

/** Throws BAD_REQUEST. */
export const parseLinkHead = (text: string): LinkHead => {
  let head: unknown;
  try {
    head = JSON.parse(text);
  } catch {
    // Refused below.
  }
  if (isHead(head)) return head;
  throw new ShoalError('BAD_REQUEST', 'Cannot read the head of a message on a bulk link');
};

export const hostIdOfDer = (certificate: Uint8Array | undefined): HostId | undefined =>
  certificate && hostIdOfCertificate(new X509Certificate(certificate));

/** The bytes as a thread can read them, and what to transfer with them. Memory that is not shared is copied. */
export const forThread = (bytes: Uint8Array): [Uint8Array, Transferable[]] => {
  if (isShared(bytes)) return [bytes, []];
  const copy = new Uint8Array(bytes);
  return [copy, [copy.buffer]];
};

/** The body that follows a head. `around` sees its one reading, which settles only when the thread has left the buffer. */
export const linkBody = (
  end: LinkEnd,
  length: number,
  silenceAfterMs: number,
  around: (reading: () => Promise<void>) => Promise<void>,
): BulkBody => {
  const fill = async (buffer: Uint8Array): Promise<number> => {
    await around(async () => {
      if (length > buffer.length)
        throw new ShoalError('TOO_LARGE', `Cannot receive a body of more than ${buffer.length} bytes here`);
      if (length === 0) return;
      const into = isShared(buffer) ? buffer.subarray(0, length) : length;
      const bytes = await end.call('read', [into, silenceAfterMs]);
      if (bytes) copyBytes(bytes, buffer, 0);
    });
    return length;
  };
  return {
    fill,
    async *[Symbol.asyncIterator]() {
      const bytes = new Uint8Array(Math.min(length, linkBodyBytesMax));
      if ((await fill(bytes)) > 0) yield bytes;
    },
  };
};
