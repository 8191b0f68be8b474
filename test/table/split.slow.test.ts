/** Splits that need real time or LMDB. `split.test.ts` has the others. */
import test from 'ava';
import { mapLimit } from '../../agent/base/map-limit.ts';
import { sub } from '../../agent/store/namespace.ts';
import { copyPageRows } from '../../agent/table/limits.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { until } from '../until.ts';
import { cluster } from './cluster.ts';
import { names, open, type Thing } from './split-rig.ts';

test('split: a range that is written faster than it is copied closes when the rush is over', async (t) => {
  const { of, isSplit, rangesOn, hosts } = await open(t, { splitRows: 15, closeRowsMax: 0 });
  const main = of[0]?.main;
  if (!main) return t.fail();
  let count = 0;
  const isStarted = (): boolean =>
    hosts.some((host) => rangesOn(host).some((partitionKey) => partitionKey !== 'p'));
  // Its heirs have had rows for a while, and there is no pass that finds nothing new.
  for (let rounds = 0; rounds < 40; rounds += isStarted() ? 1 : 0)
    await mapLimit(Array(16).keys(), 16, () => main.put('p', `name-${count++}`, { size: 1 }));
  t.true(hosts.every((host) => rangesOn(host).includes('p')));
  t.is((await main.tally('p')).rows, count);
  await until(() => isSplit(2));
  t.is((await main.tally('p')).rows, count);
});

test('split: what was written before anything split is split by the agents that come after', async (t) => {
  const c = await cluster(t, { splitRows: 15, store: 'lmdb' });
  const schema = { name: 'thing', weight: ({ size }: Thing) => size };
  const before = c.hosts.map(({ tables }) => tables.rows<Thing>(schema));
  await mapLimit(names, 16, (name) => before[0]?.put('p', name, { size: 1 }) ?? Promise.reject());
  for (const name of names.slice(0, 10)) await before[1]?.delete('p', name);
  for (const host of c.hosts) {
    await c.kill(host);
    await c.restart(host);
  }
  const after = c.hosts.map(({ tables }) => tables.rows<Thing>({ ...schema, splits: true }));
  await until(() =>
    c.hosts.every(({ keyValue }) => {
      const own = listGroups(sub(keyValue, 'table')).filter(({ record }) => record.table === 'thing');
      return own.length >= 4 && own.every(({ record }) => record.partitionKey !== 'p' && record.rows <= 15);
    }),
  );
  for (const rows of after) {
    const { entries } = await rows.range('p', { limit: 100 });
    t.deepEqual(
      entries.map(({ sortKey }) => sortKey),
      names.slice(10),
    );
    t.deepEqual(await rows.tally('p'), { rows: 50, weight: 50 });
  }
});

test('split: a range of several pages is copied whole while it is written', async (t) => {
  t.timeout(180_000);
  const rows = 2 * copyPageRows + 500;
  const { of, isSplit } = await open(t, { splitRows: rows - 200 });
  const [a, b] = of;
  if (!a || !b) return t.fail();
  const many = Array.from({ length: rows }, (_, index) => String(index).padStart(6, '0'));
  await mapLimit(many, 256, (name) => a.main.put('p', name, { size: 1 }));
  let isDone = false;
  let last = 0;
  const writing = (async () => {
    for (; !isDone; last++) await b.main.put('p', many[(last * 613) % rows] ?? '', { size: 2 });
  })();
  await until(() => isSplit(2));
  isDone = true;
  await writing;
  const twice = new Set(Array.from({ length: last }, (_, index) => (index * 613) % rows)).size;
  t.deepEqual(await a.main.tally('p'), { rows, weight: rows + twice });
});
