/**
 * A hash or checksum of a stream, computed on a worker thread unless the stream is short. A socket gives pieces of 64 KiB or less,
 * too short to be worth a message each, so they are collected in batches of shared memory.
 */
import { copyBytes } from '../../base/bytes.ts';
import type { Remote } from '../../base/thread/offload.ts';
import { isWorthAThread } from '../../base/thread/pool.ts';
import { hashBatchBytes, hashBatchesMax } from '../limits.ts';

export interface Hasher<Result> {
  update(bytes: Uint8Array): void;
  finish(): Result;
}

/** Disposing of it frees its thread, whether it has finished or not. */
export interface HashStream<Result> extends Disposable {
  /** Copies the bytes. Resolves when they may change and more may come. */
  update(bytes: Uint8Array): Promise<void>;
  /** In place of `update`, for shared memory: no copy. Several calls may be under way. Each resolves when its bytes are hashed. */
  lend(bytes: Uint8Array): Promise<void>;
  /** Once. */
  finish(): Promise<Result>;
}

const spareBatches: Uint8Array[] = [];
let batchCount = 0;

/** Undefined: all are taken, perhaps by stalled clients. */
const takeBatch = (): Uint8Array | undefined => {
  if (spareBatches.length > 0 || batchCount === hashBatchesMax) return spareBatches.pop();
  batchCount++;
  return new Uint8Array(new SharedArrayBuffer(hashBatchBytes));
};

const streamHere = <Result>(hasher: Hasher<Result>): HashStream<Result> => {
  const update = async (bytes: Uint8Array): Promise<void> => hasher.update(bytes);
  return { update, lend: update, finish: async () => hasher.finish(), [Symbol.dispose]() {} };
};

const streamOnThread = <Result>(hasher: Remote<Hasher<Result>>): HashStream<Result> => {
  let batch: Uint8Array | undefined;
  let filled = 0;
  let hashing: Promise<void> | undefined;
  /** One batch is hashed while the next is filled. */
  const after = async (sent: Promise<void>): Promise<void> => {
    const before = hashing;
    hashing = sent;
    sent.catch(() => {});
    await before;
  };
  const flush = async (): Promise<void> => {
    if (!batch) return;
    const full = batch;
    const sent = hasher.call('update', [full.subarray(0, filled)]).finally(() => spareBatches.push(full));
    [batch, filled] = [undefined, 0];
    await after(sent);
  };
  return {
    async update(bytes) {
      for (let at = 0; at < bytes.length;) {
        batch ??= takeBatch();
        const part = bytes.subarray(at, at + hashBatchBytes - filled);
        at += part.length;
        if (batch) {
          copyBytes(part, batch, filled);
          filled += part.length;
          if (filled === hashBatchBytes) await flush();
        } else {
          const copy = new Uint8Array(part);
          await after(hasher.call('update', [copy], [copy.buffer]));
        }
      }
    },
    lend: (bytes) => hasher.call('update', [bytes]),
    async finish() {
      const [, , result] = await Promise.all([flush(), hashing, hasher.call('finish', [])]);
      return result;
    },
    [Symbol.dispose]() {
      if (batch) spareBatches.push(batch);
      batch = undefined;
      hasher[Symbol.dispose]();
    },
  };
};

/** A stream of unknown length counts as long. */
export const hashStream = <Result>(
  make: { here(): Hasher<Result>; onThread(): Remote<Hasher<Result>> },
  expectedBytes = Number.POSITIVE_INFINITY,
): HashStream<Result> =>
  isWorthAThread(expectedBytes) ? streamOnThread(make.onThread()) : streamHere(make.here());
