import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { closeDatabase, openDatabase } from '../../agent/store/lmdb-key-value.ts';
import { KiB } from '../../proto/units.ts';
import { cpuMs } from '../cpu-time.ts';

const keyOf = (index: number) => Buffer.from(String(index).padStart(6, '0'));

test('four times the scattered free pages make a commit less than four times as costly', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-free-'));
  const database = openDatabase(directory);
  t.teardown(() => closeDatabase(database).then(() => rmSync(directory, { recursive: true })));
  const change = (from: number, to: number, work: (index: number) => void) => {
    for (let first = from; first < to; first += 1_000)
      database.transactionSync(() => {
        for (let index = first; index < first + 1_000; index++) work(index);
      });
  };
  let next = 48_000;
  const onePage = Buffer.alloc(3 * KiB);
  change(0, next, (index) => database.putSync(keyOf(index), onePage));
  const costAfterFreeing = (from: number, to: number): number => {
    change(from, to, (index) => database.removeSync(keyOf(2 * index)));
    return cpuMs(() => {
      for (let round = 0; round < 20; round++) database.putSync(keyOf(next++), Buffer.alloc(64 * KiB));
    });
  };
  const [fewMs, manyMs] = [costAfterFreeing(0, 6_000), costAfterFreeing(6_000, 24_000)];
  t.true(manyMs < 4 * fewMs, `${manyMs} ms against ${fewMs}`);
});
