import test from 'ava';
import { mapLimit } from '../../agent/base/map-limit.ts';
import { sub } from '../../agent/store/namespace.ts';
import { indexedKeysMax, keyIndexRescanMs, unindexedGroupsMax } from '../../agent/table/limits.ts';
import { openKeyIndex } from '../../agent/table/rows/key-index.ts';
import { placeFinder } from '../../agent/table/storage/keys.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { cluster } from './cluster.ts';

useVirtualTime(test);

test('keys led: each partition key of a table that has rows is listed by one host, and by the next when that is away', async (t) => {
  const { hosts } = await cluster(t, { hosts: 5 });
  const opened = hosts.map(({ id, members, tables }) => ({
    ...{ id, members },
    rows: tables.rows<string>({ name: 'thing' }),
    others: tables.rows<string>({ name: 'other' }),
    keys: () => Array.fromAsync(tables.keysLed('thing')),
  }));
  const [a, b] = opened;
  if (!a || !b) return t.fail();
  for (let index = 0; index < 50; index++) await a.rows.put(`key ${index}`, 'row', 'value');
  await a.others.put('another', 'row', 'value');
  await b.rows.delete('key 7', 'row');
  await b.rows.put('key 8', 'second', 'value');
  const expected = Array.from({ length: 50 }, (_, index) => `key ${index}`).filter((key) => key !== 'key 7');
  const listed = async (by: typeof opened): Promise<string> => {
    const keys = await Promise.all(by.map((host) => host.keys()));
    return keys.flat().sort().join();
  };
  // Two of three have acknowledged each write: the first may get it later.
  const all = expected.sort().join();
  await until(async () => (await listed(opened)) === all);
  const counts = await Promise.all(opened.map(async ({ keys }) => (await keys()).length));
  t.true(counts.filter((count) => count > 0).length > 1, counts.join());
  const [first] = opened.filter((_, index) => counts[index]);
  if (!first) return t.fail();
  for (const { members } of opened) members.set(first.id, 'dead');
  await until(async () => (await listed(opened.filter((host) => host !== first))) === all);
});

test('keys led: on a large store a small table is scanned for once, and later changes are still seen', async (t) => {
  const { hosts } = await cluster(t, { hosts: 1, store: 'lmdb' });
  const [{ tables, keyValue }] = hosts;
  const [few, many] = ['few', 'many'].map((name) => tables.rows({ name }));
  const manyKeys = Array.from({ length: indexedKeysMax + 1 }, (_, at) => `key ${at}`);
  await mapLimit(manyKeys, 200, (key) => many.put(key, 'row', 'value'));
  for (const key of ['a', 'b']) await few.put(key, 'row', 'value');
  const keys = async (table) => (await Array.fromAsync(tables.keysLed(table))).sort();

  const [first] = await Promise.all([keys('few'), keys('none'), few.put('during the scan', 'row', 'value')]);
  t.deepEqual(first.slice(0, 2), ['a', 'b']);
  await few.delete('a', 'row');
  await few.put('c', 'row', 'value');
  await few.get('only read', 'row');

  const { range } = keyValue;
  let scans = 0;
  keyValue.range = (bounds) => {
    scans++;
    return range(bounds);
  };
  t.deepEqual([await keys('few'), await keys('none')], [['b', 'c', 'during the scan'], []]);
  t.is(scans, 0);
  t.is((await keys('many')).join(), manyKeys.sort().join());
  t.true(scans > 0);
});

test('keys led: a write that the first scan missed is found by one more scan', async (t) => {
  const { hosts } = await cluster(t, { hosts: 1 });
  const [{ tables, keyValue, ring }] = hosts;
  const [few, many] = ['few', 'many'].map((name) => tables.rows({ name }));
  await Promise.all(Array.from({ length: unindexedGroupsMax }, (_, at) => many.put(`${at}`, 'row', 'value')));
  let nowMs = 0;
  // The tables have an index of their own, so this one hears of no write.
  const index = openKeyIndex({
    keyValue: sub(keyValue, 'table'),
    findPlace: placeFinder(ring),
    clock: { monotonicMs: () => nowMs },
    timers: { sleep: async () => {} },
  });
  const keys = () => Array.fromAsync(index.keys('few'));

  t.deepEqual(await keys(), []);
  await few.put('late', 'row', 'value');
  t.deepEqual(await keys(), []);
  nowMs += keyIndexRescanMs + 1;
  t.deepEqual(await keys(), ['late']);
  await few.put('unseen', 'row', 'value');
  nowMs += keyIndexRescanMs + 1;
  t.deepEqual(await keys(), ['late']);
});
