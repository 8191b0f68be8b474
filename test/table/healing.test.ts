import test from 'ava';
import type { KeyValue } from '../../agent/store/key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { digest, encodeSortKey, placeFinder, rowName } from '../../agent/table/storage/keys.ts';
import { leafOf, rootOf } from '../../agent/table/storage/tree.ts';
import { ShoalError } from '../../proto/error.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { type Cluster, cluster } from './cluster.ts';

useVirtualTime(test);

interface Thing {
  readonly size: number;
}
const schema = { name: 'thing', weight: (row: Thing) => row.size };
const roots = (keyValue: KeyValue): string[] =>
  Array.from({ length: 16 }, (_, partition) =>
    Buffer.from(rootOf(sub(keyValue, 'table'), partition)).toString('hex'),
  );
const agree = ({ hosts }: Cluster): boolean =>
  new Set(hosts.map(({ keyValue }) => roots(keyValue).join())).size === 1;

for (const store of ['memory', 'lmdb'] as const) {
  test(`healing: an owner that was away has everything seconds after its return (${store})`, async (t) => {
    const all = await cluster(t, { store });
    const [a, b, c] = all.hosts;
    if (!a || !b || !c) return t.fail();
    const rows = a.tables.rows<Thing>(schema);
    const registers = b.tables.registers<{ n: number }>({ name: 'counter' });
    const put = (from: number, to: number): Promise<unknown> =>
      Promise.all(
        Array.from({ length: to - from }, (_, index) =>
          rows.put(`p${index % 5}`, `row-${from + index}`, { size: 1 }),
        ),
      );
    await put(0, 200);
    for (let index = 0; index < 10; index++) await registers.change('q', `r${index}`, () => ({ n: 1 }));
    await until(() => agree(all));
    await all.kill(c, { noticed: true });
    await put(200, 400);
    for (let index = 0; index < 50; index++) await rows.delete(`p${index % 5}`, `row-${index}`);
    for (let index = 5; index < 15; index++) await registers.change('q', `r${index}`, () => ({ n: 2 }));
    t.false(agree(all));
    await all.restart(c);
    const start = steadyClock.monotonicMs();
    await until(() => agree(all));
    t.true(steadyClock.monotonicMs() - start < 10_000);
    await until(() => [a, b, c].every(({ tables }) => tables.status().hostsToCompare === 0));
    t.is(c.tables.status().rowsToHeal, 0);
    // What it has it has by itself: with another owner gone, its own rows decide.
    await all.kill(a, { noticed: true });
    const own = c.tables.rows<Thing>(schema);
    const tallies = await Promise.all(Array.from({ length: 5 }, (_, index) => own.tally(`p${index}`)));
    t.is(
      tallies.reduce((sum, { rows }) => sum + rows, 0),
      350,
    );
    const counters = c.tables.registers<{ n: number }>({ name: 'counter' });
    const page = await counters.range('q', { limit: 100 });
    t.deepEqual(page.entries.map(({ row }) => row.n).sort(), [1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2]);
  });
}

test('healing: lists and tallies do without an owner whose disk is full', async (t) => {
  const all = await cluster(t);
  const [, , c] = all.hosts;
  if (!c) return t.fail();
  const tables = all.hosts.map((host) => host.tables.rows<Thing>(schema));
  await tables[0]?.put('p', 'before', { size: 1 });
  await until(() => agree(all));
  const full = () => Promise.reject(new ShoalError('DISK_FULL', 'Cannot write to the store'));
  Object.assign(c.keyValue, { transact: full });
  for (let index = 0; index < 20; index++) await tables[0]?.put('p', `row-${index}`, { size: 1 });
  for (const rows of tables) {
    t.deepEqual(await rows.tally('p'), { rows: 21, weight: 21 });
    t.is((await rows.range('p', { limit: 100 })).entries.length, 21);
  }
});

test('healing: the cost follows the difference, not the size of the table', async (t) => {
  const all = await cluster(t, { compareEveryMs: 60_000 });
  const [a, , c] = all.hosts;
  if (!a || !c) return t.fail();
  const rows = a.tables.rows<Thing>(schema);
  const held = (host: typeof c): number => [...host.keyValue.range({})].length;
  await Promise.all(Array.from({ length: 3_000 }, (_, index) => rows.put('p', `row-${index}`, { size: 1 })));
  // A quorum answered; the copies for C may still be on their way, and it shall miss no more than what comes next.
  await until(() => held(c) > 3_000 && held(c) === held(a));
  all.net.kill(c.id);
  for (let index = 0; index < 3; index++) await rows.put('p', `late-${index}`, { size: 1 });
  // The copy for C is sent after the others have answered: let it fail first.
  await new Promise((resolve) => setImmediate(resolve));
  all.net.revive(c.id);
  all.net.requests.clear();
  let bytes = 0;
  all.net.onRequest = (_to, body) => {
    bytes += JSON.stringify(body).length;
  };
  c.members.set(a.id, 'dead');
  c.members.set(a.id, 'alive');
  await until(() => c.tables.status().rowsPulled >= 3);
  await until(() => c.tables.status().hostsToCompare === 0);
  t.is(c.tables.status().rowsPulled, 3);
  const requests = [...all.net.requests.values()].reduce((sum, count) => sum + count, 0);
  t.true(requests <= 20, `${requests} requests for 3 of 3,000 rows`);
  t.true(bytes < 50_000, `${bytes} bytes of JSON asked, the whole table has some 500,000`);
});

test('healing: owners that hold the same rest until one of them writes', async (t) => {
  const all = await cluster(t, { compareEveryMs: 10 });
  const [a, , c] = all.hosts;
  if (!a || !c) return t.fail();
  const rows = a.tables.rows<Thing>(schema);
  const comparisons = async (): Promise<number> => {
    all.net.requests.clear();
    await steadyTimers.sleep(500);
    return [...all.net.requests.values()].reduce((sum, count) => sum + count, 0);
  };
  await rows.put('p', 'row', { size: 1 });
  await until(() => agree(all));
  await until(async () => (await comparisons()) === 0);
  // The copy for C is lost: whoever took the row compares again.
  all.net.kill(c.id);
  await rows.put('p', 'late', { size: 1 });
  await new Promise((resolve) => setImmediate(resolve));
  t.false(agree(all));
  all.net.revive(c.id);
  await until(() => agree(all));
  t.true(agree(all));
});

test('healing: a host that lost its disk answers only after it has copied what it vouched for', async (t) => {
  const all = await cluster(t, { store: 'lmdb' });
  const [a, b, c] = all.hosts;
  if (!a || !b || !c) return t.fail();
  const rows = a.tables.rows<Thing>(schema);
  const registers = a.tables.registers<{ n: number }>({ name: 'counter' });
  // B misses this: A and C alone hold it.
  all.net.kill(b.id);
  await rows.put('p', 'row', { size: 9 });
  await registers.change('p', 'r', () => ({ n: 9 }));
  all.net.revive(b.id);
  await all.kill(c, { noticed: true });
  await all.kill(a, { noticed: true });
  await all.restart(c, { emptyDisk: true });
  const others = b.tables.rows<Thing>(schema);
  t.false(c.tables.status().whole);
  await t.throwsAsync(
    others.get('p', 'row'),
    { code: 'QUORUM_MISSED' },
    'B and an empty C must not say "no such row"',
  );
  await t.throwsAsync(b.tables.registers<{ n: number }>({ name: 'counter' }).get('p', 'r'), {
    code: 'QUORUM_MISSED',
  });
  await all.restart(a);
  await until(() => c.tables.status().whole);
  await all.kill(a, { noticed: true });
  t.is((await others.get('p', 'row'))?.size, 9);
  t.deepEqual(await c.tables.registers<{ n: number }>({ name: 'counter' }).get('p', 'r'), { n: 9 });
});

test('healing: a row that both owners hold is not fetched with a missing row of the same leaf', async (t) => {
  const all = await cluster(t);
  const [a, , c] = all.hosts;
  const { group } = placeFinder(a.ring)('thing', 'p');
  const digestOf = (key) => digest(rowName(group, encodeSortKey(key)));
  const keys = Array.from({ length: 300 }, (_, index) => `row-${index}`);
  const [shared, missing] = Map.groupBy(keys, (key) => leafOf(digestOf(key)))
    .values()
    .find(({ length }) => length > 1);
  const rows = a.tables.rows<Thing>(schema);
  await rows.put('p', shared, { size: 1 });
  await until(() => agree(all));
  await all.kill(c, { noticed: true });
  await rows.put('p', missing, { size: 1 });
  const fetched = [];
  all.net.onRequest = (_to, { operations = [] }) =>
    fetched.push(...operations.flatMap((each) => (each.do === 'fetch' ? each.keys : [])));
  await all.restart(c);
  await until(() => agree(all));
  t.false(fetched.some((key) => key.equals(digestOf(shared))));
});
