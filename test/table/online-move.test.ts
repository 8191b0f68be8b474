/** The move of format 6. `wide.test.ts` has that of format 2. */
import test from 'ava';
import { migratingCodec } from '../../agent/membership/migrations.ts';
import { systemChance } from '../../agent/runtime/system/chance.ts';
import { sub } from '../../agent/store/namespace.ts';
import { rowBytesMax } from '../../agent/table/limits.ts';
import { readCutoff } from '../../agent/table/owner/cutoff.ts';
import { placeFinder } from '../../agent/table/storage/keys.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { openTransactions } from '../../agent/table/transaction/open-store.ts';
import { risingFormats } from '../fake/formats.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { cluster } from './cluster.ts';

useVirtualTime(test);

const keys = Array.from({ length: 8 }, (_, index) => `key ${index}`);
const runtime = { clock: steadyClock, timers: steadyTimers, chance: systemChance, log: { debug() {} } };

const movingCluster = async (t, { hosts = 3, from = 5, formatsOf, ...options } = {}) => {
  const formats = risingFormats(from, 6);
  const on = new Map();
  const all = await cluster(t, {
    ...{ hosts, widePartitions: 8, compareEveryMs: 60_000, ...options },
    formatsOf: formatsOf ?? (() => formats),
    beforeStart: (host) =>
      on.set(host, {
        users: host.tables.registers({ name: 'user', wide: true }),
        grants: host.tables.rows({ name: 'grant', wide: true }),
        disks: host.tables.registers({ name: 'disk', wide: 6 }),
        packs: host.tables.rows({ name: 'pack', wide: 6, weight: (row) => String(row).length }),
        store: openTransactions(
          { runtime, tables: host.tables, checkWritable() {}, announce() {} },
          { name: 'net', tableNames: ['port'] },
        ),
      }),
  });
  const write = (host, key, value, sortKey = '') => {
    const { disks, packs } = on.get(host);
    return Promise.all([
      disks.change(key, sortKey, () => value),
      value === undefined ? packs.delete(key, sortKey) : packs.put(key, sortKey, value),
    ]);
  };
  const read = (host, key) => Promise.all([on.get(host).disks.get(key, ''), on.get(host).packs.get(key, '')]);
  const hasMoved = () =>
    all.hosts.every((host) => rowsOn(host, 'disk', 'pack') === 0 && !host.tables.isMoving());
  /** Holds the requests that match until `release`. */
  const hold = (matches) => {
    const [held, released] = [Promise.withResolvers(), Promise.withResolvers()];
    const before = all.net.hold;
    all.net.hold = (from, to, body) => {
      if (!matches(body, from)) return before?.(from, to, body);
      held.resolve(from);
      return released.promise;
    };
    t.teardown(released.resolve);
    return { held: held.promise, release: released.resolve };
  };
  const holdMover = () => hold((body) => body.tables);
  return { ...all, on, formats, write, read, hasMoved, hold, holdMover };
};

const rowsOn = (host, ...tables) =>
  listGroups(sub(host.keyValue, 'table'))
    .filter(({ record }) => tables.includes(record.table))
    .reduce((sum, { record }) => sum + record.rows, 0);

const has = (body, matches) => body.operations?.some(matches);

/** Each key meets the loss of every pair of its owners, so a few are enough. */
const fewKeys = keys.slice(0, 3);

for (const [size, from] of [
  [7, 1],
  [5, 5],
])
  test(`online move: rows of format ${from} then survive each pair of ${size} hosts`, async (t) => {
    const { hosts, on, formats, kill, restart, write, read, hasMoved } = await movingCluster(t, {
      hosts: size,
      from,
    });
    await Promise.all(fewKeys.map((key) => write(hosts[0], key, 'old')));
    await on.get(hosts[0]).users.change('user', '', () => 'ann');
    formats.rise();
    await until(hasMoved);

    let expected = 'old';
    const pairs = hosts.flatMap((first, at) => hosts.slice(at + 1).map((second) => [first, second]));
    for (const [round, pair] of pairs.entries()) {
      const [fresh, other] = hosts.filter((host) => !pair.includes(host));
      for (const host of [...pair, fresh]) await kill(host);
      await restart(fresh);
      const found = await Promise.all(fewKeys.map((key) => read(fresh, key)));
      t.deepEqual(new Set(found.flat()), new Set([expected]));
      t.is(await on.get(fresh).users.get('user', ''), 'ann');
      expected = round % 2 === 0 ? undefined : `round ${round}`;
      await Promise.all(fewKeys.map((key) => write(other, key, expected)));
      for (const host of pair) await restart(host);
    }
  });

test('online move: nobody waits for the mover, and lists, tallies and sweepers see every row', async (t) => {
  const { hosts, on, formats, write, read, hasMoved, holdMover } = await movingCluster(t);
  const sortKeys = Array.from({ length: 70 }, (_, index) => `${100 + index}`);
  await Promise.all([
    ...sortKeys.map((sortKey) => write(hosts[0], 'large', 'abc', sortKey)),
    ...keys.map((key) => write(hosts[0], key, key)),
  ]);
  const led = async () =>
    [
      ...new Set(
        (await Promise.all(hosts.map(({ tables }) => Array.fromAsync(tables.keysLed('pack'))))).flat(),
      ),
    ].sort();
  const mover = holdMover();
  formats.rise();
  await mover.held;

  const { disks, packs } = on.get(hosts[1]);
  t.is(await disks.change('key 0', '', (row) => `${row}!`), 'key 0!');
  await write(hosts[1], 'large', undefined, '100');
  await write(hosts[1], 'large', 'a', 'new');
  await write(hosts[1], 'key 1', undefined);
  const forPut = await packs.getForPut('key 2', '');
  await forPut.put(`${forPut.row}!`);
  const check = async (host) => {
    t.deepEqual(await on.get(host).packs.tally('large'), { rows: 70, weight: 69 * 3 + 1 });
    const { entries } = await on.get(host).disks.range('large', { limit: 100 });
    t.deepEqual(
      entries.map(({ sortKey }) => sortKey),
      [...sortKeys.slice(1), 'new'],
    );
    t.deepEqual(await read(host, 'key 1'), [undefined, undefined]);
    t.deepEqual(await read(host, 'key 2'), ['key 2', 'key 2!']);
    t.deepEqual(await read(host, 'key 3'), ['key 3', 'key 3']);
    t.deepEqual(await led(), [...keys.filter((key) => key !== 'key 1'), 'large']);
  };
  await check(hosts[2]);
  t.true(hosts.some(({ tables }) => tables.isMoving()));
  mover.release();
  await until(hasMoved);
  await check(hosts[0]);
});

test('online move: a register of the largest size moves too', async (t) => {
  const { hosts, on, formats } = await movingCluster(t);
  const { disks } = on.get(hosts[0]);
  const overhead = migratingCodec({ name: 'disk' }).encode('x'.repeat(100_000)).length - 100_000;
  await disks.change('key', '', () => 'x'.repeat(rowBytesMax - overhead));
  formats.rise();
  t.is(await disks.change('key', '', (row) => row.length), rowBytesMax - overhead);
});

test('online move: a host that lags in level follows the rows', async (t) => {
  const formats = [risingFormats(5, 6), risingFormats(5, 6)];
  const { hosts, write, read, holdMover } = await movingCluster(t, {
    formatsOf: ({ id }) => formats[Number(id.endsWith('A'))],
  });
  await write(hosts[0], 'key', 'old');
  holdMover();
  formats[0].rise();
  await write(hosts[1], 'key', 'new');
  t.deepEqual(await read(hosts[0], 'key'), ['new', 'new']);
});

test('online move: a change from before the freeze fails, and cannot delete a register that is being copied', async (t) => {
  const { hosts, on, formats, write, hold, holdMover } = await movingCluster(t);
  await write(hosts[0], 'key', 'old');
  holdMover();
  const isOld = ({ table }) => table === 'disk';
  const late = hold((body, from) => from === hosts[1].id && has(body, isOld));
  const deletion = t.throwsAsync(
    on.get(hosts[1]).disks.change('key', '', () => undefined),
    { message: /Cannot confirm/ },
  );
  await late.held;
  const copy = hold((body) =>
    has(body, (op) => op.table === 'wide:disk' && (op.set || op.request?.kind === 'accept')),
  );
  formats.rise();
  const reading = on.get(hosts[0]).disks.change('key', '', (row) => row);
  await copy.held;
  late.release();
  await deletion;
  t.true(hosts.filter((host) => rowsOn(host, 'disk') === 1).length >= 2);
  copy.release();
  t.is(await reading, 'old');
});

test('online move: a stalled copier undoes neither a change nor a deletion', async (t) => {
  const { hosts, on, formats, write, hold, holdMover } = await movingCluster(t, { widePartitions: 1 });
  const [, other, copier] = hosts[0].ring.owners(16).map((id) => hosts.find((host) => host.id === id));
  const cases = ['disks', 'packs'].flatMap((table) => ['new', undefined].map((value) => ({ table, value })));
  for (const index of cases.keys()) await write(other, keys[index], 'old');
  holdMover();
  formats.rise();
  await write(other, 'after the freeze', 'any');
  for (const [index, { table, value }] of cases.entries()) {
    const key = keys[index];
    const isCopy = (op) =>
      op.partitionKey === key && op.table.startsWith('wide:') && (op.set || op.do === 'put');
    const copy = hold((body, from) => from === copier.id && has(body, isCopy));
    const reading = on.get(copier)[table].get(key, '');
    await copy.held;
    await write(other, key, value);
    copy.release();
    await reading;
    t.is(await on.get(other)[table].get(key, ''), value);
  }
});

for (const [step, table] of [
  ['copy', 'wide:pack'],
  ['deletion of the original', 'pack'],
])
  test(`online move: another host finishes it when the mover dies at a ${step}`, async (t) => {
    const { hosts, net, formats, kill, write, read, hold } = await movingCluster(t);
    await Promise.all(keys.map((key) => write(hosts[0], key, key)));
    const stall = hold((body) => has(body, (op) => op.table === table && op.do === 'put'));
    formats.rise();
    const moverId = await stall.held;
    const mover = hosts.find(({ id }) => id === moverId);
    net.hold = () => undefined;
    await Promise.all([kill(mover, { noticed: true }), stall.release()]);
    const other = hosts.find((host) => host !== mover);
    await write(other, 'key 0', undefined);
    await until(() => rowsOn(other, 'disk', 'pack') === 0 && !other.tables.isMoving());
    t.deepEqual(await read(other, 'key 0'), [undefined, undefined]);
    for (const key of keys.slice(1)) t.deepEqual(await read(other, key), [key, key]);
  });

test('online move: rows arrive in wide partitions that have collected garbage', async (t) => {
  const { hosts, on, formats, write, read, hasMoved } = await movingCluster(t, {
    ...{ widePartitions: 1, collectAgeMs: 200, collectEveryMs: 200, from: 2 },
  });
  await write(hosts[0], 'key', 'old');
  const { users, grants } = on.get(hosts[0]);
  await grants.delete('grant', '');
  await users.change('user', '', () => 'ann');
  await users.change('user', '', () => undefined);
  const { partition } = placeFinder(hosts[0].ring)('wide:pack', 'key');
  const cutoffs = () => hosts.map((host) => readCutoff(sub(host.keyValue, 'table'), partition));
  await until(() => cutoffs().every(({ cleared, cutoff }) => cleared && cutoff > 0));
  formats.rise();
  await until(hasMoved);
  t.deepEqual(await read(hosts[1], 'key'), ['old', 'old']);
});

test('online move: transactions that run through the freeze stay whole', async (t) => {
  const { hosts, net, on, formats, hasMoved } = await movingCluster(t);
  net.weather.delayMs = 10;
  const cells = keys.slice(0, 3).map((key) => ['port', key, '']);
  const count = { done: 0, unknown: 0 };
  const increment = (host) =>
    on.get(host).store.transact('all', async (tx) => {
      for (const cell of cells) tx.set(cell, ((await tx.get(cell)) ?? 0) + 1);
    });
  await increment(hosts[0]);
  let isOver = false;
  const clients = hosts.slice(0, 2).map(async (host) => {
    while (!isOver)
      await increment(host).then(
        () => count.done++,
        () => count.unknown++,
      );
  });
  await until(() => count.done > 2);
  formats.rise();
  await until(() => hasMoved() && rowsOn(hosts[0], 'net.port') === 0);
  isOver = true;
  await Promise.all(clients);
  const reader = on.get(hosts[2]).store.reader();
  const values = await Promise.all(cells.map((cell) => reader.get(cell)));
  t.is(new Set(values).size, 1);
  t.true(values[0] > count.done && values[0] <= 1 + count.done + count.unknown);
});

test('wide: a cluster that was created with wide tables runs no move', async (t) => {
  const { hosts } = await cluster(t, { widePartitions: 8 });
  await hosts[0].tables.rows({ name: 'pack', wide: 6 }).put('key', '', 'new');
  const tables = hosts.flatMap((host) =>
    listGroups(sub(host.keyValue, 'table')).map(({ record }) => record.table),
  );
  t.deepEqual(new Set(tables), new Set(['wide:pack']));
});
