import { randomBytes, randomInt } from 'node:crypto';
import test from 'ava';
import { Changes } from '../../agent/store/changes.ts';
import { sub } from '../../agent/store/namespace.ts';
import { batchBytesMax } from '../../agent/table/limits.ts';
import { placeFinder } from '../../agent/table/storage/keys.ts';
import { bodyIn, checkBody, headOf, joinBody, rowIn } from '../../agent/table/storage/row-body.ts';
import { dropRows, listGroups } from '../../agent/table/storage/row-store.ts';
import { KiB } from '../../proto/units.ts';
import { risingFormats } from '../fake/formats.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { bodiesIn } from './bodies.ts';
import { cluster } from './cluster.ts';

useVirtualTime(test);

const bodies = {
  split: ({ text, ...head }) => text && { head, body: Buffer.from(text) },
  join: (head, body) => ({ ...head, text: Buffer.from(body).toString() }),
};
const tableOf = (host, name = 'thing') => host.tables.rows({ name, splits: true, bodies });
const bodiesOn = (host) => bodiesIn(sub(host.keyValue, 'table'));
const textsOn = (host) =>
  bodiesOn(host)
    .map((body) => Buffer.from(body).toString())
    .sort()
    .join();
const groupsOn = (host) =>
  listGroups(sub(host.keyValue, 'table')).flatMap(({ record }) => (record.table === 'thing' ? record : []));
const rowsIn = async (table, more?) =>
  (await table.range('p', { limit: 99, ...more })).entries.map(({ row }) => row);

test('a value gives its row and body back, and is refused with a cut or altered body', (t) => {
  for (let round = 0; round < 50; round++) {
    const [row, body] = [randomBytes(randomInt(300)), randomBytes(randomInt(1, 300))];
    const value = joinBody(row, body);
    checkBody(value);
    t.deepEqual([rowIn(value), bodyIn(value)], [row, body]);
    const at = randomInt(headOf(value).length, value.length);
    for (const wrong of [headOf(value), value.subarray(0, at), value.with(at, value[at] ^ 1)])
      t.throws(() => checkBody(wrong), { code: 'BAD_REQUEST' });
  }
});

test('a listing reads no body, and a body goes with its row, also for a writer who never saw it', async (t) => {
  const { hosts } = await cluster(t);
  const [a, b] = hosts.map((host) => tableOf(host));
  const unaware = await b.getForPut('p', 'x');
  for (const name of ['x', 'y']) await a.put('p', name, { name, text: name });
  await until(() => hosts.every((host) => textsOn(host) === 'x,y'));
  t.deepEqual(
    (await rowsIn(b)).map(({ text }) => text),
    ['x', 'y'],
  );
  for (const body of hosts.flatMap(bodiesOn)) body.fill(0);
  t.deepEqual(await rowsIn(b, { withoutBodies: true }), [{ name: 'x' }, { name: 'y' }]);
  const stamp = unaware.stamp();
  await b.putAt('p', 'x', { name: 'bare' }, { ...stamp, wallMs: stamp.wallMs + 60_000 });
  await b.delete('p', 'y');
  await until(() => hosts.flatMap(bodiesOn).length === 0);
  t.like(groupsOn(hosts[0]), [{ rows: 1, bodyBytes: 0 }]);
});

test('no body is stored apart until every host is upgraded', async (t) => {
  const formats = risingFormats(10, 11);
  const { hosts } = await cluster(t, { hosts: 1, formatsOf: () => formats });
  const table = tableOf(hosts[0]);
  await table.put('p', 'a', { text: 'old' });
  t.false('bodyBytes' in groupsOn(hosts[0])[0]);
  formats.rise();
  await table.put('p', 'b', { text: 'new' });
  t.is(textsOn(hosts[0]), 'new');
  t.deepEqual(await rowsIn(table), [{ text: 'old' }, { text: 'new' }]);
});

test('a damaged body is not served, and is replaced from the other owners', async (t) => {
  const { hosts } = await cluster(t);
  const table = tableOf(hosts[0]);
  await table.put('p', 'a', { text: 'sound' });
  await until(() => hosts.every((host) => textsOn(host) === 'sound'));
  bodiesOn(hosts[0])[0][2] ^= 1;
  t.deepEqual(await table.get('p', 'a'), { text: 'sound' });
  await until(() => textsOn(hosts[0]) === 'sound');
  t.like(groupsOn(hosts[0]), [{ rows: 1, bodyBytes: 5 }]);
});

for (const emptyDisk of [false, true])
  test(`an owner that ${emptyDisk ? 'lost its disk' : 'was away'} gets the bodies of rows and companions`, async (t) => {
    const { hosts, kill, restart } = await cluster(t);
    const [main, versions] = [tableOf(hosts[0]), tableOf(hosts[0], 'thing/sub')];
    await kill(hosts[2]);
    const { stamp } = await main.getForPut('p', 'a');
    await main.putAt('p', 'a', { text: 'main' }, stamp(), [versions.companion('a\0v', { text: 'along' })]);
    await restart(hosts[2], { emptyDisk });
    await until(() => bodiesOn(hosts[2]).length === 2);
    t.is(textsOn(hosts[2]), 'along,main');
  });

test('a range of few rows splits by the bytes of their bodies, and leaves none behind', async (t) => {
  const { hosts } = await cluster(t, { splitRows: 20 });
  const [table] = hosts.map((host) => tableOf(host));
  const rows = [...'abc'].map((letter) => ({ text: letter.repeat(64 * KiB) }));
  for (const row of rows) await table.put('p', row.text[0], row);
  await until(() => hosts.every((host) => groupsOn(host).every(({ partitionKey }) => partitionKey !== 'p')));
  await until(() => hosts.every((host) => bodiesOn(host).length === 3));
  t.deepEqual(await rowsIn(table), rows);
});

test('large companions count towards the size of a message', async (t) => {
  const { hosts, net } = await cluster(t);
  const [main, versions] = [tableOf(hosts[0]), tableOf(hosts[0], 'thing/sub')];
  const stamp = (await main.getForPut('p', 'a')).stamp();
  let most = 0;
  net.onRequest = (_to, { operations }) => {
    most = Math.max(most, operations.filter(({ along }) => along).length);
  };
  const text = 'x'.repeat(batchBytesMax / 2);
  await Promise.all(
    [...'abc'].map((name) => main.putAt('p', name, undefined, stamp, [versions.companion(name, { text })])),
  );
  t.is(most, 2);
});

test('one transaction drops few large rows, because the store reads them while all writes wait', async (t) => {
  const { hosts } = await cluster(t);
  const [table, store] = [tableOf(hosts[0]), sub(hosts[0].keyValue, 'table')];
  for (let at = 0; at < 20; at++) await table.put('p', String(at), { text: 'x'.repeat(64 * KiB) });
  await until(() => bodiesOn(hosts[0]).length === 20);
  t.is(await store.transact((writer) => dropRows(writer, placeFinder(hosts[0].ring)('thing', 'p'), 500)), 16);
});

test('a drop passes neither the rows that it leaves nor those that it has dropped', async (t) => {
  const { hosts } = await cluster(t);
  const [table, store] = [tableOf(hosts[0]), sub(hosts[0].keyValue, 'table')];
  for (let at = 0; at < 20; at++) await table.put('p', String(at), { text: 'x'.repeat(64 * KiB) });
  await until(() => bodiesOn(hosts[0]).length === 20);
  let passed = 0;
  const writer = new Changes({
    get: (key) => store.get(key),
    *range(range) {
      for (const entry of store.range(range)) {
        passed++;
        yield entry;
      }
    },
  });
  const dropped = dropRows(writer, placeFinder(hosts[0].ring)('thing', 'p'), 500);
  // Each is listed, and one more look finds that its group has another row.
  t.is(passed, 2 * dropped);
});
