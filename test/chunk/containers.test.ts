/** Containers in real directories: their headers, a wrong or lost index, full disks, and the move from single files. */

import { crc32 } from 'node:zlib';
import test from 'ava';
import { decodeBatch, encodeBatch, roundToBlocks } from '../../agent/chunk/container/batch.ts';
import { alignedBytesMin, batchRecordsMax } from '../../agent/chunk/limits.ts';
import { mutateBytes } from '../fuzz/mutate-bytes.ts';
import { prng } from '../sim/prng.ts';

test('batch header: it decodes to what was written, only in its place, and never leads outside its batch', (t) => {
  const random = prng(1);
  const [container, at] = ['00000000abcd', 8192];
  const lengths = [0, 1, 4095, 4096, alignedBytesMin - 1, alignedBytesMin, alignedBytesMin + 1];
  let resealed = 0;
  for (const count of [batchRecordsMax, ...Array.from({ length: 100 }, () => 1 + random.int(5))]) {
    const chunks = Array.from({ length: count }, (_, index) => ({
      name: `${index.toString(16).padStart(64, 'f')}${random.pick(['', '.0', '.13'])}`,
      bytes: Buffer.alloc(random.pick(lengths), index + 1),
    }));
    const { pieces, ...batch } = encodeBatch(container, at, chunks);
    const written = Buffer.concat(pieces.map((piece) => Buffer.concat([piece], roundToBlocks(piece.length))));
    t.deepEqual(decodeBatch(container, at, written), batch);
    t.is(written.length, batch.end - at);
    t.true(
      batch.records.every((record, index) =>
        written
          .subarray(record.at - at)
          .subarray(0, record.length)
          .equals(chunks[index].bytes),
      ),
    );
    t.is(decodeBatch(container, at + 4096, written) ?? decodeBatch('00000000abce', at, written), undefined);

    const header = written.subarray(0, 14 + 45 * count);
    for (let round = 0; round < 30; round++) {
      const bent = Buffer.from(mutateBytes(header, [header], random));
      if (decodeBatch(container, at, bent) && !bent.subarray(0, header.length).equals(header))
        t.fail(`it takes ${bent.toString('hex')}`);
      if (bent.length < 14) continue;
      // With a checksum that fits, to reach the checks behind it.
      bent.writeUInt32BE(
        crc32(bent.subarray(8, 14 + 45 * bent.readUInt16BE(8)), crc32(`${container} ${at}`)),
        4,
      );
      const found = decodeBatch(container, at, bent);
      if (!found) continue;
      resealed += 1;
      if (
        found.end <= at ||
        found.records.some((record) => record.at <= at || record.at + record.length > found.end)
      )
        t.fail(`it leads outside: ${bent.toString('hex')}`);
    }
  }
  t.true(resealed > 100);
});
