/** MD5, SHA-256 and SHA-512 of a stream. They are sequential and slow (MD5: 880 MB/s), so long streams go to a worker thread. */
import { createHash } from 'node:crypto';
import { offloadObject } from '../../base/thread/offload.ts';
import type { DigestName } from '../port.ts';
import { type Hasher, type HashStream, hashStream } from './hash-stream.ts';

/** Lower-case hex. */
export type DigestTexts = Partial<Record<DigestName, string>>;

const digestHasher = (names: readonly DigestName[]): Hasher<DigestTexts> => {
  const hashes = names.map((name) => ({ name, hash: createHash(name) }));
  return {
    update(bytes) {
      for (const { hash } of hashes) hash.update(bytes);
    },
    finish: () => Object.fromEntries(hashes.map(({ name, hash }) => [name, hash.digest('hex')])),
  };
};
const hasherOnThread = offloadObject(import.meta.url, digestHasher);

/** `expectedBytes`: of the whole stream, if that is known. */
export const openDigests = (names: readonly DigestName[], expectedBytes?: number): HashStream<DigestTexts> =>
  hashStream(
    { here: () => digestHasher(names), onThread: () => hasherOnThread(names) },
    names.length === 0 ? 0 : expectedBytes,
  );
