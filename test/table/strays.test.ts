import test from 'ava';
import { fixedFormats, formatsAt } from '../../agent/membership/formats.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { raiseCutoff, readCutoff } from '../../agent/table/owner/cutoff.ts';
import { listRanges, openRangeIndex } from '../../agent/table/owner/range-index.ts';
import { encodeSortKey, placeFinder, rowKey } from '../../agent/table/storage/keys.ts';
import { dropRows, readRow, writeRow } from '../../agent/table/storage/row-store.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { cluster, hostId } from './cluster.ts';
import { layouts, testRing } from './network.ts';

useVirtualTime(test);

const never = new AbortController().signal;
const [first, second] = [[0], [1, 2]].map((indices) => indices.map(hostId));
const storeOf = (host) => sub(host.keyValue, 'table');
const placeOf = (host, table = 'thing', key = 'p') => placeFinder(host.ring)(table, key);
const holds = (host, sortKey, ...name) =>
  readRow(storeOf(host), placeOf(host, ...name), encodeSortKey(sortKey)) !== undefined;
/** The kinds of keys in a host's store (`keys.ts`). */
const kindsOf = (host) =>
  [...new Set(Array.from(storeOf(host).range({}), ({ key }) => String.fromCharCode(key[0])))].join('');
const lww = (wallMs) => ({
  ...{ kind: 'lww', weight: 0, value: Uint8Array.of(1) },
  stamp: { wallMs, count: 0, host: hostId(0) },
});
/** Writes a row on one host only. */
const plant = (host, sortKey, wallMs, ...name) =>
  storeOf(host).transact((writer) => {
    const [place, key] = [placeOf(host, ...name), encodeSortKey(sortKey)];
    writeRow(writer, place, key, readRow(writer, place, key), lww(wallMs));
  });
const collectTo = (host, wallMs, ...name) =>
  storeOf(host).transact((writer) => raiseCutoff(writer, placeOf(host, ...name).partition, wallMs));
const someLooks = () => steadyTimers.sleep(60);

/** Host 0 owns everything; hosts 1 and 2 are to follow. */
const open = async (t, options = {}) => {
  const all = await cluster(t, {
    ...{ hosts: 3, owners: 1, strayDelayMs: 5, compareEveryMs: 60_000, widePartitions: 1 },
    beforeStart(host) {
      host.things = host.tables.rows({ name: 'thing', splits: true, weight: (size) => size });
      host.names = host.tables.registers({ name: 'name' });
    },
    ...options,
  });
  /** Starts a version and copies for it. Returns what retires the older one. */
  const copyTo = async (hosts, more = {}) => {
    const last = all.layouts.versions.at(-1);
    const next = { ...last, version: last.version + 1, hosts, ...more };
    all.layouts.set([last, next]);
    for (const { id, ring } of all.hosts)
      if (hosts.includes(id)) await ring.syncers[0].sync(next.version, never);
    return () => all.layouts.set([next]);
  };
  const ask = async (host, operation, layout = host.ring.newest) => {
    const body = { layout, operations: [operation] };
    return (await all.net.rpc(hostId(9)).request(host.id, 'table.ask', body)).answers[0];
  };
  return { all, copyTo, ask, moveTo: async (...to) => (await copyTo(...to))() };
};

test('strays: all rows go once the layout has settled, also after a partition split, and come back with the partition', async (t) => {
  const { all, copyTo, moveTo } = await open(t);
  const [old, next] = all.hosts;
  const wide = all.hosts.map(({ tables }) => tables.rows({ name: 'wide:user' }));
  await Promise.all(Array.from({ length: 300 }, (_, at) => old.things.put('p', `${at}`, 2)));
  await old.things.delete('p', '0');
  await old.names.change('p', 'taken', () => 1);
  await old.names.change('p', 'free', () => 1);
  await old.names.change('p', 'free', () => undefined);
  await wide[0].put('u', '', 7);
  // Every host has collected this far in the partition before it is split.
  for (const host of all.hosts) await collectTo(host, 5);
  await plant(old, 'old', 3);
  for (const host of all.hosts.slice(1)) await plant(host, 'old', 3);
  const retire = await copyTo(second, { splits: 1 });
  await someLooks();
  t.true(holds(old, '1'), 'an older version still gives it the partition');
  retire();
  await until(() => !/[rgxtdeps]/.test(kindsOf(old)));
  t.is(old.ring.syncers[0].held().rows, 0);

  await next.things.delete('p', '1');
  await moveTo(first);
  await until(() => !holds(next, '2'));
  t.deepEqual(await old.things.tally('p'), { rows: 299, weight: 596 });
  t.true(holds(old, 'old'), 'it is older than the cutoff that this host once had');
  t.deepEqual([await old.names.get('p', 'taken'), await old.names.get('p', 'free')], [1, undefined]);
  t.is(await wide[0].get('u', ''), 7);
});

test('strays: a row stays while an owner is down or needs it, and a damaged one stays', async (t) => {
  const { all, copyTo } = await open(t);
  const [old, one, other] = all.hosts;
  await old.things.put('p', 'copied', 1);
  const retire = await copyTo(second);
  for (const host of [old, one]) await plant(host, 'at one owner', 100);
  for (const host of all.hosts) await plant(host, 'newer here', host === old ? 101 : 100);
  for (const host of all.hosts) await plant(host, 'older here', host === old ? 99 : 100);
  for (const key of ['collected', 'damaged']) await plant(old, key, 10);
  await old.things.put('p', 'last', 1);
  const { partition, group } = placeOf(old);
  const damagedKey = rowKey(partition, group, encodeSortKey('damaged'));
  await storeOf(old).transact((writer) =>
    writer.put(damagedKey, writer.get(damagedKey).with(0, ~writer.get(damagedKey)[0])),
  );
  await plant(old, 'moved', 100, 'thing', 'split');
  await plant(old, 'copied early', 10, 'thing', 'child\u00001');
  for (const host of [one, other]) {
    await plant(host, 'gone', 100, 'thing/fence', 'split');
    await collectTo(host, 50);
    await collectTo(host, 50, 'thing', 'child\u00001');
  }
  // The owners must not repair each other.
  all.net.hold = (from) => (from === old.id ? undefined : Promise.reject(new Error('cut')));
  await all.kill(other);
  retire();
  await someLooks();
  t.true(holds(old, 'copied'));
  await all.restart(other);
  await until(() => !holds(old, 'copied') && !holds(old, 'moved', 'thing', 'split'));
  await someLooks();
  const keys = ['at one owner', 'newer here', 'older here', 'collected'];
  t.deepEqual(
    keys.filter((key) => holds(old, key)),
    ['at one owner', 'newer here'],
  );
  t.true(holds(old, 'copied early', 'thing', 'child\u00001'), 'no cutoff counts for a new child range');
  t.truthy(storeOf(old).get(damagedKey));
});

test('strays: nothing goes below format 9, or while the owners have collected less', async (t) => {
  let level = 8;
  const { all, moveTo } = await open(t, { formatsOf: () => formatsAt(() => level) });
  const [old] = all.hosts;
  await old.things.put('p', 'row', 1);
  await moveTo(second);
  await someLooks();
  t.true(holds(old, 'row'));
  await collectTo(old, 50);
  level = 9;
  await someLooks();
  t.true(holds(old, 'row'));
  for (const host of all.hosts) await collectTo(host, 50);
  await until(() => !holds(old, 'row'));
});

test('strays: a former owner keeps its promises, and passes its gaps off to nobody', async (t) => {
  const { all, moveTo, ask } = await open(t);
  const [old] = all.hosts;
  const row = { table: 'thing', partitionKey: 'p', sortKey: 'row' };
  const name = { ...row, table: 'name' };
  const prepare = (round) =>
    ask(old, {
      do: 'register',
      ...name,
      request: { kind: 'prepare', ballot: { round, host: hostId(9), run: 1 } },
    });
  await old.things.put('p', 'row', 1);
  await collectTo(old, 50);
  t.like(await prepare(20), { value: { kind: 'promise' } });
  await moveTo(second);
  await until(() => !kindsOf(old).includes('r'));
  t.like(await prepare(19), { value: { kind: 'conflict' } });

  const { partition } = placeOf(old);
  const collected = { cutoff: 50 };
  const get = { do: 'get', ...row, value: true };
  for (const operation of [
    get,
    { do: 'tally', ...row },
    { do: 'range', ...row, from: Buffer.of(), to: null, reverse: false, limit: 1, values: true },
    { do: 'register', ...name, request: { kind: 'read' } },
    { do: 'nodes', partition, level: 0, index: 0, collected },
    { do: 'leaf', partition, leaf: 0, after: null, collected },
    { do: 'fetch', partition, keys: [], collected },
  ])
    t.like(await ask(old, operation), { error: { code: 'BUSY' } }, operation.do);
  t.like(await ask(old, get, 3), { value: { row: null } }, 'a newer layout may have given it back');
});

test('strays: an owner that adopts from a host that drops its rows meanwhile loses none', async (t) => {
  const { all, copyTo } = await open(t);
  const [old, one, other] = all.hosts;
  await plant(old, 'row', 10);
  await collectTo(old, 50);
  const retire = await copyTo(second);
  await collectTo(old, 60);
  await collectTo(other, 60);
  const [asked, dropped] = [Promise.withResolvers(), Promise.withResolvers()];
  all.net.hold = (from, to, { operations }) => {
    if (from !== one.id || to !== old.id || operations[0].do !== 'nodes') return undefined;
    asked.resolve();
    return dropped.promise;
  };
  const late = one.ring.syncers[0].sync(2, never);
  await asked.promise;
  await collectTo(one, 60);
  retire();
  await until(() => !holds(old, 'row'));
  dropped.resolve();
  await late;
  t.true(holds(one, 'row'));
});

test('strays: nothing goes during a comparison, which may end by raising the cutoff', async (t) => {
  const { all, copyTo, ask } = await open(t);
  const [old, one] = all.hosts;
  await old.things.put('p', 'row', 1);
  const retire = await copyTo(second);
  const [asked, go] = [Promise.withResolvers(), Promise.withResolvers()];
  all.net.hold = (from, _to, { operations }) => {
    if (from !== old.id || operations[0].do !== 'nodes') return undefined;
    asked.resolve();
    return go.promise;
  };
  const compared = ask(old, { do: 'reconcile', partition: placeOf(old).partition, with: [one.id] });
  await asked.promise;
  retire();
  await someLooks();
  t.true(holds(old, 'row'));
  go.resolve();
  await compared;
  await until(() => !holds(old, 'row'));
});

for (const moment of ['before', 'after'])
  test(`strays: a layout that gives the partition back just ${moment} a drop is decided finds no gap`, async (t) => {
    const { all, moveTo, copyTo } = await open(t);
    const [old] = all.hosts;
    await old.things.put('p', 'row', 1);
    await moveTo(second);
    const [reached, go] = [Promise.withResolvers(), Promise.withResolvers()];
    const { transact } = old.keyValue;
    old.keyValue.transact = async (work) => {
      old.keyValue.transact = transact;
      // Like a batch that waits for its flush: it has run, and readers do not see it yet.
      const writes = [];
      const record =
        (name) =>
        (...args) =>
          writes.push((writer) => writer[name](...args));
      const result =
        moment === 'after' && work({ ...old.keyValue, put: record('put'), delete: record('delete') });
      reached.resolve();
      await go.promise;
      if (moment === 'before') return transact(work);
      await transact((writer) => writes.map((write) => write(writer)));
      return result;
    };
    await reached.promise;
    const back = copyTo(first);
    await someLooks();
    go.resolve();
    await steadyTimers.sleep(5);
    if (moment === 'before') t.falsy(readCutoff(storeOf(old), placeOf(old).partition).isDisowned);
    (await back)();
    t.is(await old.things.get('p', 'row'), 1);
  });

test('strays: a host that restarts in the middle of a drop finishes it', async (t) => {
  const { all, moveTo } = await open(t);
  const [old] = all.hosts;
  await Promise.all(Array.from({ length: 300 }, (_, at) => old.things.put('p', `${at}`, 1)));
  await moveTo(second);
  const isBegun = () => readCutoff(storeOf(old), placeOf(old).partition).isDisowned === true;
  all.net.hold = () => (isBegun() ? Promise.reject(new Error('cut')) : undefined);
  await until(isBegun);
  await all.kill(old);
  t.true(kindsOf(old).includes('r'));
  all.net.hold = () => undefined;
  await all.restart(old);
  await until(() => !/[rgxt]/.test(kindsOf(old)));
  t.is((await old.things.tally('p')).rows, 300);
});

test('range index: older groups are scanned for until format 9, and then only large ones are read', async (t) => {
  const store = memoryKeyValue();
  const findPlace = placeFinder(testRing(hostId(0), layouts([{ version: 1, hosts: first }])));
  const put = (writer, table, key, sortKey) =>
    writeRow(writer, findPlace(table, key), encodeSortKey(sortKey), undefined, lww(1));
  await store.transact((writer) => {
    for (let at = 0; at < 2_100; at++) put(writer, 'small', `${at}`, '');
    for (const key of 'abc') put(writer, 'thing', 'large', key);
    put(writer, 'thing/fence', 'closing', 'closed');
    put(writer, 'thing/fence', 'emptied', 'watched');
  });
  const start = async (level, splitRows = 2) => {
    let read = 0;
    const range = (range) => [...store.range(range)].filter(() => ++read);
    const keyValue = { ...store, range };
    const index = openRangeIndex({ keyValue, findPlace, formats: fixedFormats(level) }, { splitRows });
    while (await index.fill());
    return { index, read };
  };
  const listed = () =>
    listRanges(store, {})
      .entries.map(({ record }) => record?.partitionKey)
      .sort();
  t.is((await start(8)).read, 2_103);
  t.deepEqual(listed(), ['closing', 'large']);
  t.is((await start(9)).read, 2_103, 'an older agent may have run in between');
  const { index, read } = await start(9);
  t.is(read, 0);
  await store.transact((writer) => {
    for (const key of 'abc') index.note(writer, findPlace('thing', 'new'), put(writer, 'thing', 'new', key));
    dropRows(writer, findPlace('thing', 'large'), 1);
  });
  await index.prune(listRanges(store, {}).entries);
  t.deepEqual(listed(), ['closing', 'new']);
  await start(9, 1);
  t.deepEqual(listed(), ['closing', 'large', 'new']);
});
