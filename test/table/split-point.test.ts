import test from 'ava';
import { appendedShare, rangeBodyBytesPerRow } from '../../agent/table/limits.ts';
import { splitPoint } from '../../agent/table/split/split-point.ts';
import { openOwners, written } from './owner-rig.ts';

const key = (index) => String(1_000 + Math.floor(index));

for (const [title, rows, order, fullness, expected] of [
  ['large rows that ascend are split near the end', 200, 1, 1, key(200 * appendedShare)],
  ['large rows that descend are split in the middle', 200, -1, 1, key(100)],
  ['large rows of one age are split in the middle', 200, 0, 1, key(100)],
  ['a range that is far too large is split in the middle', 200, 1, 4, key(100)],
  ['too many rows are split in the middle', 201, 1, 1, key(100)],
  ['one row cannot be split', 1, 1, 1, undefined],
  ['an empty range cannot be split', 0, 1, 1, undefined],
])
  test(`split point: ${title}`, async (t) => {
    const [host] = openOwners();
    await host.write(
      Object.fromEntries(Array.from({ length: rows }, (_, at) => [key(at), written(500 + at * order)])),
    );
    const record = { rows, bodyBytes: fullness * 200 * rangeBodyBytesPerRow };
    t.is(
      await splitPoint(host, host.findPlace('t', 'p'), record, 200, new AbortController().signal),
      expected,
    );
  });
