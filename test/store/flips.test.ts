/** A flipped bit in `rows/` is found, or changes nothing. `FLIPS` and `SEED` make it a longer search. */
import { closeSync, cpSync, openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { openRows } from '../../agent/compose/rows-aside.ts';
import { appliedKey } from '../../agent/store/key.ts';
import { closeDatabase, openDatabase, openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { storeFault, sumFault } from '../../agent/store/store-fault.ts';
import { flips } from '../base/flips.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';
import { prng } from '../sim/prng.ts';

const seed = Number(process.env.SEED ?? 1);
const rounds = Number(process.env.FLIPS ?? 100);
const world = recordingRuntime();
const textOf = (bytes) => Buffer.from(bytes).toString('latin1');
const rowsOf = (store) =>
  new Map(Array.from(store.range({}), ({ key, value }) => [textOf(key), textOf(value)]));

const flip = (path, bit) => {
  const [file, byte] = [openSync(path, 'r+'), Buffer.alloc(1)];
  readSync(file, byte, 0, 1, bit >> 3);
  writeSync(file, Buffer.of(byte[0] ^ (1 << (bit & 7))), 0, 1, bit >> 3);
  closeSync(file);
};
const flipIn = (rows, text) => {
  const path = join(rows, 'data.mdb');
  flip(path, 8 * readFileSync(path).lastIndexOf(text));
};

/** Puts and deletes entries, some empty and some longer than a page, in the store and in `model`. */
const churn = (store, model, chance, count) =>
  store.transact((writer) => {
    for (let step = 0; step < count; step++) {
      const key = `key-${chance.int(200)}`.padEnd(40, '.');
      const value = String(chance.int(10)).repeat(chance.chance(0.03) ? 5_000 : chance.pick([0, 9, 150]));
      if (chance.chance(0.2)) {
        model.delete(key);
        writer.delete(Buffer.from(key));
      } else {
        model.set(key, value);
        writer.put(Buffer.from(key), Buffer.from(value));
      }
    }
  });
const sorted = (model) => [...model].sort(([a], [b]) => (a < b ? -1 : 1));

const filled = async (t, commits = 4) => {
  const directory = await tempDirectory(t);
  const [rows, model, chance] = [join(directory, 'rows'), new Map(), prng(seed)];
  for (let commit = 0; commit < commits; commit++) {
    const store = openKeyValue({ directory: rows });
    await churn(store, model, chance, 80);
    await store.close();
  }
  return { directory, rows, model, chance };
};

test('a flipped bit in LMDB is found at the start, or the store reads and writes as before', async (t) => {
  t.timeout(600_000);
  const { directory, rows, model, chance } = await filled(t);
  const sound = new Map(['data.mdb', 'lock.mdb'].map((name) => [name, readFileSync(join(rows, name))]));
  const pages = sound.get('data.mdb').length / 4_096;
  const outcomes = new Set();
  for (let round = 0; round < rounds; round++) {
    for (const [name, bytes] of sound) writeFileSync(join(rows, name), bytes);
    // Without them, a commit that is taken back shows.
    for (const name of ['log.0', 'log.1']) writeFileSync(join(rows, name), '');
    // Most bits are in values, so headers and the ends of pages, where short lists lie, get more than their share.
    const [name, byte] = chance.pick([
      ['data.mdb', 4_096 * chance.int(2) + chance.int(168)],
      ['data.mdb', 4_096 * chance.int(pages) + chance.int(40)],
      ['data.mdb', 4_096 * chance.int(pages) + 4_095 - chance.int(200)],
      ['data.mdb', chance.int(4_096 * pages)],
      [chance.chance(0.2) ? 'lock.mdb' : 'data.mdb', chance.int(256)],
    ]);
    const bit = 8 * byte + chance.int(8);
    flip(join(rows, name), bit);
    const store = await openRows(world, directory, 0);
    outcomes.add('fault' in store);
    if ('fault' in store) continue;
    const [where, changed] = [`bit ${bit} of ${name}, seed ${seed}`, new Map(model)];
    t.is(JSON.stringify([...rowsOf(store)]), JSON.stringify(sorted(model)), where);
    t.true(
      [...model].every(([key, value]) => textOf(store.get(Buffer.from(key))) === value),
      where,
    );
    await churn(store, changed, chance, 40);
    await store.close();
    const again = await openRows(world, directory, 0);
    t.is(again.fault ?? JSON.stringify([...rowsOf(again)]), JSON.stringify(sorted(changed)), where);
    await again.close();
  }
  t.is(outcomes.size, 2);
});

test('a flipped bit in the log is found or put right, unless it looks like a torn last write', async (t) => {
  const [directory, crashed] = [await tempDirectory(t), await tempDirectory(t)];
  const store = openKeyValue({ directory });
  let soundBytes = 0;
  for (const name of ['a', 'b', 'c']) {
    soundBytes = readFileSync(join(directory, 'log.0')).length;
    await store.transact((writer) => writer.put(Buffer.from(name), Buffer.from(name)));
  }
  cpSync(directory, crashed, { recursive: true });
  await store.close();
  const [log, data] = ['log.0', 'data.mdb'].map((name) => readFileSync(join(crashed, name)));
  for (const damaged of flips(log.subarray(0, soundBytes), 5)) {
    writeFileSync(join(crashed, 'data.mdb'), data);
    writeFileSync(join(crashed, 'log.0'), Buffer.concat([damaged, log.subarray(soundBytes)]));
    const opened = await Promise.try(openKeyValue, { directory: crashed }).catch(({ code }) => code);
    if (opened === 'DAMAGED') {
      // The refused store closes in the background.
      await new Promise((resolve) => setTimeout(resolve, 5));
      continue;
    }
    t.deepEqual([...rowsOf(opened).keys()], ['a', 'b', 'c']);
    await opened.close();
  }
});

test('a store is sound while it is written, and damage meanwhile is found and refused at the next start', async (t) => {
  const { directory, rows, model, chance } = await filled(t, 1);
  const store = await openRows(world, directory, 0);
  const large = (writer) => writer.put(Buffer.of(chance.int(3)), Buffer.alloc(2 ** 21 + chance.int(2 ** 16)));
  for (let round = 0; round < rounds / 20; round++) {
    const writing = churn(store, model, chance, 200).then(() => store.transact(large));
    t.is(await store.findDamage(AbortSignal.any([])), undefined);
    await writing;
  }
  await store.transact((writer) => large(writer) ?? writer.put(Buffer.from('own'), Buffer.from('a record')));
  flipIn(rows, 'a record');
  t.is(await store.findDamage(AbortSignal.any([])), sumFault);
  await store.transact((writer) => writer.put(Buffer.from('own'), Buffer.from('written over')));
  await store.close();
  t.regex((await openRows(world, directory, 0)).fault, /fail their checksum/);

  writeFileSync(join(rows, 'accept'), '');
  await (await openRows(world, directory, 0)).close();
  t.is(await storeFault(rows), undefined);
});

test('a store that an older release has written opens whole, and has a checksum after its next commit', async (t) => {
  for (const hasLog of [true, false]) {
    const { directory, rows, model } = await filled(t, 1);
    const older = openDatabase(rows);
    await older.transaction(() => {
      older.put(Buffer.from('older'), Buffer.from('its record'));
      if (hasLog) older.put(appliedKey, Buffer.from(older.get(appliedKey)).subarray(0, 8));
      else older.remove(appliedKey);
    });
    await closeDatabase(older);
    const store = await openRows(world, directory, 0);
    t.deepEqual([...rowsOf(store)], sorted(model.set('older', 'its record')));
    await store.transact((writer) => writer.put(Buffer.from('newer'), Buffer.from('a record')));
    await store.close();
    t.is(await storeFault(rows), undefined);
    flipIn(rows, 'a record');
    t.is(await storeFault(rows), sumFault);
  }
});
