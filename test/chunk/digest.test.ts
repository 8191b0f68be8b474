import { createHash, hash, randomBytes, randomFillSync } from 'node:crypto';
import test from 'ava';
import { stopThreads } from '../../agent/base/thread/pool.ts';
import { openDigests } from '../../agent/chunk/digest/digest.ts';
import { hashBatchBytes, hashBatchesMax } from '../../agent/chunk/limits.ts';
import { bufferPool } from '../../agent/chunk/pacing/buffer-pool.ts';
import { checksumNames, checksumStream, openChecksum } from '../../agent/object/s3/sign/checksum.ts';
import { MiB } from '../../proto/units.ts';

test.serial('digests: lent pieces of many uploads at once give the right hashes', async (t) => {
  const buffers = bufferPool();
  const upload = async (size) => {
    using digests = openDigests(['md5', 'sha512'], size < MiB ? size : undefined);
    const pieces = [1, 2, 3].map(() => randomFillSync(buffers.take(size).subarray(0, size)));
    const whole = Buffer.concat(pieces);
    await Promise.all(pieces.map((piece) => digests.lend(piece).then(() => piece.fill(0))));
    t.deepEqual(await digests.finish(), { md5: hash('md5', whole), sha512: hash('sha512', whole) });
  };
  await Promise.all([0, 1, 100, MiB, 4 * MiB].map(upload));
});

test.serial(
  'digests: pieces of any length may be overwritten at once, also with more streams than batches',
  async (t) => {
    const stream = async (_, index) => {
      using digests = openDigests(['sha256']);
      const expected = createHash('sha256');
      for (const length of [1 + index, 0, hashBatchBytes - 1, 70_000, hashBatchBytes + index]) {
        const piece = randomBytes(length);
        expected.update(piece);
        await digests.update(piece);
        piece.fill(0);
      }
      t.deepEqual(await digests.finish(), { sha256: expected.digest('hex') });
    };
    await Promise.all(Array.from({ length: hashBatchesMax + 3 }, stream));
  },
);

test.serial('digests: every S3 checksum is the same on a thread', async (t) => {
  const bytes = randomBytes(hashBatchBytes + 5);
  for (const name of checksumNames) {
    using stream = checksumStream(name);
    const here = openChecksum(name);
    here.update(bytes);
    await stream.update(bytes);
    t.is(await stream.finish(), here.finish(), name);
  }
});

test.serial('digests: when the threads end, an upload under way fails instead of hanging', async (t) => {
  using digests = openDigests(['md5']);
  await digests.update(randomBytes(MiB));
  await stopThreads();
  await t.throwsAsync(digests.finish(), { message: /worker thread ended/ });
});
