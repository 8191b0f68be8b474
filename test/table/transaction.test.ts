import test from 'ava';
import { Attempt } from '../../agent/table/transaction/attempt.ts';
import { Cells } from '../../agent/table/transaction/cells.ts';
import { shardOf } from '../../agent/table/transaction/keys.ts';
import { openTransactions } from '../../agent/table/transaction/open-store.ts';
import {
  addUsage,
  payerOf,
  quotaUsageOf,
  removePayer,
  setPayer,
} from '../../agent/table/transaction/usage.ts';
import { fakeRuntime } from '../fake/http.ts';
import { steadyClock, useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { failing } from './owner-rig.ts';

useVirtualTime(test);

const schema = { name: 'test', tableNames: ['t', 'usage'] };
const [x, y] = ['x', 'y'].map((name) => ['t', 'p', name]);
const open = (runtime = fakeRuntime()) => {
  const cells = new Cells(runtime, fakeTables(), schema);
  const begin = (startedAtMs = 0) => new Attempt(runtime, cells, startedAtMs);
  const write = async (key, value, tx = begin()) => {
    tx.set(key, value);
    await tx.commit().then(() => tx.unlock());
  };
  return { cells, begin, write };
};

test('a list has the own writes to its partition, and goes stale by any change to it', async (t) => {
  for (const [key, value] of [
    [x, 1],
    [x, undefined],
    [['t', 'p', 'z'], 1],
  ]) {
    const { begin, write } = open();
    await Promise.all([write(x, 1), write(y, 2)]);
    const tx = begin();
    for (const other of [
      ['t', 'q', 'x'],
      ['usage', 'p', 'x'],
    ])
      tx.set(other, 9);
    tx.set(y, undefined);
    t.deepEqual([await tx.list('t', 'p'), await tx.list('t', 'q'), await tx.validate()], [[1], [9], true]);
    await write(key, value);
    t.false(await tx.commit());
  }
});

test('an older transaction aborts the holder of a lock at once, and a younger one after 3 s and 10 ms a key', async (t) => {
  for (const [id, startedAtMs, waitMs] of [
    ['z', 99, 0],
    ['a', 100, 0],
    ['z', 100, 3_125],
    ['a', 200, 3_105],
  ]) {
    const { begin, write } = open({ ...fakeRuntime(), clock: { ...steadyClock, wallMs: () => 200 } });
    const holder = Object.assign(begin(100), { id: 'm' });
    await holder.lock([...'qrstuvwxyz'].map((name) => ['t', 'p', name]));
    const sinceMs = steadyClock.monotonicMs();
    await write(x, 1, Object.assign(begin(startedAtMs), { id }));
    t.deepEqual([steadyClock.monotonicMs() - sinceMs, await holder.lock([x])], [waitMs, false]);
  }
});

test('an abandoned write shows only if it was committed, and is swept after a minute by either clock', async (t) => {
  for (const ageMs of [60_000, 60_001, -60_001])
    for (const isCommitted of [true, false]) {
      const { cells, begin, write } = open({
        ...fakeRuntime(),
        clock: { ...steadyClock, wallMs: () => ageMs + 5 },
      });
      await write(y, 'locked');
      const tx = begin(5);
      tx.set(x, 'new');
      await tx.lock([y]).then(() => (isCommitted ? tx.commit() : tx.lock([x])));
      await cells.sweep(shardOf(tx.id));
      t.is(Boolean((await cells.get(x))?.intent), ageMs === 60_000);
      t.deepEqual(await Array.fromAsync(cells.walk('t', 'p')), isCommitted ? ['new', 'locked'] : ['locked']);
    }
});

test('work runs again after a conflict, unless its error is transient or repeats, and for 30 s at most', async (t) => {
  for (const [end, code, expected] of [
    [failing('BUSY'), 'BUSY', 1],
    [failing('NOT_FOUND'), 'NOT_FOUND', 2],
    [() => {}, 'CONTENDED', 3],
  ]) {
    let runs = 0;
    const runtime = { ...fakeRuntime(), clock: { ...steadyClock, monotonicMs: () => runs * 10_000 } };
    const store = openTransactions(
      { runtime, tables: fakeTables(), checkWritable() {}, announce: (ids) => t.deepEqual(ids, []) },
      schema,
    );
    const work = async (tx) => {
      tx.announce(await tx.list('t', 'p'));
      await store.transact('rival', async (rival) => rival.set(x, ++runs));
      end();
    };
    await t.throwsAsync(store.transact('own', work), { code });
    t.is(runs, expected);
  }
});

test('the use of a shared quota is that of all who share it', async (t) => {
  const tx = open().begin();
  setPayer(tx, 'fork', 'original');
  setPayer(tx, 'drill', null);
  const projects = ['original', 'fork', 'drill'];
  for (const project of projects) await addUsage(tx, project, 'cores', 2);
  t.deepEqual(await Promise.all(projects.map((project) => quotaUsageOf(tx, project, 'cores'))), [4, 4, 2]);
});

test('usage counts for the payer too, who stays until nothing is used', async (t) => {
  const tx = open().begin();
  setPayer(tx, 'child', 'parent');
  for (const project of ['child', '']) await addUsage(tx, project, 'cores', 2);
  t.deepEqual([await tx.list('usage', 'parent'), await tx.list('usage', '')], [[2], []]);
  await t.throwsAsync(removePayer(tx, 'child'), { code: 'CONFLICT' });
  await addUsage(tx, 'child', 'cores', -2).then(() => removePayer(tx, 'child'));
  t.deepEqual([await tx.list('usage', 'parent'), await payerOf(tx, 'child')], [[], undefined]);
});
