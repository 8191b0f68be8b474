/** The steps of a range split, on a single owner. */

import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { countWrites } from '../../agent/store/count-writes.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import {
  copyBodyBytesPerRow,
  copyPassesMax,
  copyRowsFew,
  rangeBodyBytesPerRow,
  splitLooksSpared,
} from '../../agent/table/limits.ts';
import { openCutoffs } from '../../agent/table/owner/cutoff.ts';
import { checkFence } from '../../agent/table/owner/fence.ts';
import { owner } from '../../agent/table/owner/owner.ts';
import { openRangeIndex } from '../../agent/table/owner/range-index.ts';
import { poller } from '../../agent/table/quorum/poll.ts';
import { copyRange } from '../../agent/table/split/range-copy.ts';
import { splitPoint } from '../../agent/table/split/split-point.ts';
import { splitWatch } from '../../agent/table/split/split-watch.ts';
import { splitter } from '../../agent/table/split/splitter.ts';
import { encodeSortKey, expecting, placeFinder } from '../../agent/table/storage/keys.ts';
import { joinBody } from '../../agent/table/storage/row-body.ts';
import { groupAt, scanGroup } from '../../agent/table/storage/row-store.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { hostId } from './cluster.ts';
import { layouts, testMembers, testRing } from './network.ts';

useVirtualTime(test);

const self = hostId(0);
const { signal } = new AbortController();
const children = ['p\x001', 'p\x002'];
const settings = { splitRows: 2, closeRowsMax: copyRowsFew, lookMs: 10 };

/** Range `p` has the rows a, b and c. */
const openHost = async (t) => {
  const keyValue = countWrites(memoryKeyValue());
  const ring = testRing(self, layouts([{ version: 1, hosts: [self] }]), 1);
  const findPlace = placeFinder(ring);
  const ranges = openRangeIndex({ keyValue, findPlace, formats: fixedFormats(9) }, settings);
  let count = 0;
  const put = (table, partitionKey, sortKey, value = Uint8Array.of(1)) =>
    local.put(
      { table, partitionKey, sortKey, value, weight: 0, stamp: { wallMs: 1, count: count++, host: self } },
      self,
    );
  const keysOf = (range, table = 'thing') =>
    scanGroup(keyValue, findPlace(table, range), { from: new Uint8Array(), to: null, limit: 9 }).rows.map(
      ({ sortKey }) => sortKey,
    );
  const fences = {
    put: (range, key) => put('thing/fence', range, key),
    get: async (range, key) => keysOf(range, 'thing/fence').includes(key),
  };
  const world = {
    self,
    ring,
    keyValue,
    findPlace,
    ranges,
    clock: steadyClock,
    timers: steadyTimers,
    log: { with: () => world.log, info() {}, error: (message) => t.fail(message) },
    members: testMembers(self, [self]),
    leaders: { of: () => self },
    cutoffs: openCutoffs({ ring, keyValue, findPlace }),
    checkWhole() {},
    noteRange: ranges.note,
    outbox: { ask: async (_host, _layout, operation) => local[operation.do](operation, self) },
    maps: fakeTables().registers({ name: 'maps' }),
    holds: { take: async () => 0, async letGo() {} },
    families: new Map([['thing', ['thing']]]),
    fences: new Map([['thing', fences]]),
  };
  const local = owner(world);
  const steps = splitter({ ...world, poller: poller(world) }, settings);
  const watch = splitWatch({ ...world, splitter: steps }, settings);
  t.teardown(watch.stop);
  for (const key of 'abc') await put('thing', 'p', key);
  return { world, steps, watch, fences, put, keysOf };
};
const passLooks = (count) => steadyTimers.sleep(count * settings.lookMs);

test('split: writers are admitted only before a range closes, and the last copy only afterwards', async (t) => {
  const { world, fences } = await openHost(t);
  const expecting = (expects) => () =>
    checkFence(world.keyValue, world.findPlace, { table: 'thing', partitionKey: 'p', expects });
  t.notThrows(expecting('open'));
  t.throws(expecting('closed'), { code: 'BUSY' });
  await fences.put('p', 'closed');
  t.throws(expecting('open'), { code: 'RANGE_MOVED' });
  t.notThrows(expecting('closed'));
  await fences.put('p', 'gone');
  t.throws(expecting('closed'), { code: 'RANGE_MOVED' });
});

test('split: a row that is written just before the range closes reaches its child range', async (t) => {
  const { steps, fences, put, keysOf } = await openHost(t);
  const raise = fences.put;
  fences.put = async (range, key) => {
    if (key === 'closed') await put('thing', 'p', 'late');
    await raise(range, key);
  };
  await steps.split('thing', 'p', 'b', signal);
  t.deepEqual(
    children.map((child) => keysOf(child)),
    [['a'], ['b', 'c', 'late']],
  );
});

test('split: it can be finished after a crash that left only one child range marked as complete', async (t) => {
  const { steps, fences } = await openHost(t);
  const raise = fences.put;
  fences.put = (range, key) =>
    range === children[1] ? Promise.reject(new Error('crash')) : raise(range, key);
  await t.throwsAsync(steps.split('thing', 'p', 'b', signal), { message: 'crash' });
  fences.put = raise;
  await steps.finish('thing', 'p', signal);
  t.true(await fences.get(children[1], 'born'));
  t.true(await fences.get('p', 'gone'));
});

test('split: a range that is written faster than it is copied stays open after a bounded number of passes', async (t) => {
  const { world, steps, fences, put } = await openHost(t);
  const { ask } = world.outbox;
  let passes = 0;
  world.outbox.ask = async (host, layout, operation) => {
    const startsPass =
      operation.do === 'range' && operation.partitionKey === 'p' && operation.from.length === 0;
    if (startsPass && passes++ < copyPassesMax)
      await Promise.all(Array.from({ length: copyRowsFew + 1 }, (_, row) => put('thing', 'p', `row${row}`)));
    return ask(host, layout, operation);
  };
  await steps.split('thing', 'p', 'b', signal);
  t.is(passes, copyPassesMax);
  t.false(await fences.get('p', 'closed'));
});

/** Owners end their pages after three rows, as they do when rows are large. */
const openPagedHost = async (t) => {
  const host = await openHost(t);
  const { world } = host;
  const { ask } = world.outbox;
  const puts = [];
  world.outbox.ask = async (to, layout, operation) => {
    if (operation.do === 'put') puts.push(operation.sortKey);
    return ask(to, layout, operation.do === 'range' ? { ...operation, limit: 3 } : operation);
  };
  for (const key of 'defghijklm') await host.put('thing', 'p', key);
  const rowsOf = (range) =>
    scanGroup(world.keyValue, world.findPlace('thing', range), {
      from: new Uint8Array(),
      to: null,
      limit: 99,
      values: true,
    }).rows.map(({ mark: _, ...row }) => row);
  const copy = (from, to, expects = 'open') =>
    copyRange(
      { ...world, poller: poller(world) },
      {
        from: expecting(world.findPlace('thing', 'p'), expects),
        to: expecting(world.findPlace('thing', children[0]), 'unborn'),
        span: { from: encodeSortKey(from), to: to ? encodeSortKey(to) : null },
      },
      signal,
    );
  return { ...host, puts, rowsOf, copy };
};

test('split: a range of several pages reaches its child ranges whole, with its deletions', async (t) => {
  const { steps, put, rowsOf } = await openPagedHost(t);
  for (const key of 'dk') await put('thing', 'p', key, null);
  const before = rowsOf('p');
  await steps.split('thing', 'p', 'h', signal);
  t.deepEqual(children.map(rowsOf), [before.slice(0, 7), before.slice(7)]);
});

test('split: a later pass copies each missing or changed row once, though the pages of both sides end apart', async (t) => {
  const { put, puts, rowsOf, copy } = await openPagedHost(t);
  t.is(await copy('f', 'l'), 6);
  await put('thing', 'p', 'g', Uint8Array.of(2));
  await put('thing', 'p', 'j', null);
  puts.length = 0;
  t.is(await copy('a'), 9);
  t.is(puts.sort().join(''), 'abcdegjlm');
  t.deepEqual(rowsOf(children[0]), rowsOf('p'));
  t.is(await copy('a'), 0);
});

test('split: the copy of an open range rests for as long as it has worked, and that of a closed one does not', async (t) => {
  const { world, fences, copy } = await openPagedHost(t);
  const { ask } = world.outbox;
  world.outbox.ask = async (to, layout, operation) => {
    if (operation.do === 'put') await steadyTimers.sleep(20);
    return ask(to, layout, operation);
  };
  const startMs = steadyClock.monotonicMs();
  await copy('a', 'g');
  t.is(steadyClock.monotonicMs() - startMs, 2 * (20 + 20));
  await fences.put('p', 'closed');
  await copy('g', 'm', 'closed');
  t.is(steadyClock.monotonicMs() - startMs, 2 * (20 + 20) + 2 * 20);
});

test('split: the copy of an open range does not rest after large rows, so that it overtakes steady uploads', async (t) => {
  const { world, put, copy } = await openPagedHost(t);
  for (const key of 'ad')
    await put('thing', 'p', key, joinBody(Uint8Array.of(1), Buffer.alloc(copyBodyBytesPerRow)));
  const { ask } = world.outbox;
  world.outbox.ask = async (to, layout, operation) => {
    if (operation.do === 'put') await steadyTimers.sleep(20);
    return ask(to, layout, operation);
  };
  const startMs = steadyClock.monotonicMs();
  t.is(await copy('a', 'g'), 6 + 2);
  t.is(steadyClock.monotonicMs() - startMs, 2 * 20);
});

/** Writes rows with these numbers for names and bodies of 16 KiB, and resolves with the number at which they are split. */
const pointOf = async (t, numbers: readonly number[], splitRows: number): Promise<number> => {
  const { world, put } = await openHost(t);
  const value = joinBody(Uint8Array.of(1), Buffer.alloc(2 * rangeBodyBytesPerRow));
  for (const number of numbers) await put('thing', 'q', String(number).padStart(2, '0'), value);
  const place = world.findPlace('thing', 'q');
  const record = groupAt(world.keyValue, place.partition, place.group);
  return Number(await splitPoint(world, place, record, splitRows, signal));
};
const ascending = Array.from({ length: 80 }, (_, index) => index);

test('split point: large rows that come in the order of their names are split near their end', async (t) => {
  t.is(await pointOf(t, ascending, 159), 69);
  t.is(await pointOf(t, ascending, 120), 52);
});

test('split point: large rows that come in no order are split in the middle', async (t) => {
  const scattered = ascending.map((index) => (37 * index) % 80);
  t.is(await pointOf(t, scattered, 159), 40);
});

test('split point: a range is halved if its first child could not hold half of it', async (t) => {
  t.is(await pointOf(t, ascending, 85), 40);
});

test('split watch: a range that has shrunk to the limit again is not split', async (t) => {
  const { watch, put, keysOf } = await openHost(t);
  await put('thing', 'p', 'c', null);
  watch.start();
  await passLooks(5);
  t.deepEqual(
    children.flatMap((child) => keysOf(child)),
    [],
  );
});

test('split watch: it splits a long range, drops the old rows, and then rests', async (t) => {
  const { world, watch, keysOf } = await openHost(t);
  watch.start();
  await passLooks(10);
  t.deepEqual(
    ['p', ...children].map((range) => keysOf(range)),
    [[], ['a'], ['b', 'c']],
  );
  let looks = 0;
  world.ranges.prune = async () => looks++;
  await passLooks(splitLooksSpared);
  t.true(looks <= 1);
});

test('split watch: old rows are dropped while another split is under way', async (t) => {
  const { steps, watch, put, keysOf } = await openHost(t);
  const { split } = steps;
  const held = Promise.withResolvers();
  t.teardown(held.resolve);
  steps.split = () => held.promise;
  watch.start();
  await passLooks(2);
  for (const key of 'ab') await put('thing', 'q', key);
  await split('thing', 'q', 'b', signal);
  await passLooks(5);
  t.deepEqual(keysOf('q'), []);
});

test('split watch: a long child is split while its parent is still being dropped', async (t) => {
  const { world, steps, watch, put, keysOf } = await openHost(t);
  await steps.split('thing', 'p', 'b', signal);
  const held = Promise.withResolvers();
  t.teardown(held.resolve);
  const { transact } = world.keyValue;
  world.keyValue.transact = (work) => held.promise.then(() => transact(work));
  watch.start();
  await passLooks(2);
  world.keyValue.transact = transact;
  await put('thing', children[1], 'd');
  await passLooks(5);
  t.deepEqual(keysOf('p'), ['a', 'b', 'c']);
  t.deepEqual(keysOf('p\x004'), ['c', 'd']);
});

test('split watch: it finishes a split whose host stopped after the range had closed', async (t) => {
  const { steps, watch, fences, keysOf } = await openHost(t);
  const raise = fences.put;
  fences.put = (range, key) => (key === 'born' ? Promise.reject(new Error('crash')) : raise(range, key));
  await t.throwsAsync(steps.split('thing', 'p', 'b', signal), { message: 'crash' });
  fences.put = raise;
  watch.start();
  await passLooks(10);
  t.deepEqual(
    ['p', ...children].map((range) => keysOf(range)),
    [[], ['a'], ['b', 'c']],
  );
});

test('split: finishing a range that is not in the map and has not closed leaves it open', async (t) => {
  const { steps, fences } = await openHost(t);
  await steps.split('thing', 'p', 'b', signal);
  await steps.finish('thing', 'p\x009', signal);
  t.false(await fences.get('p\x009', 'gone'));
});
