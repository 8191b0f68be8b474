import test from 'ava';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { collectStates } from '../../agent/table/gc/collect-states.ts';
import { openHolds } from '../../agent/table/gc/holds.ts';
import { raiseCutoff, readCutoff } from '../../agent/table/owner/cutoff.ts';
import { raiseFloor, readFloor } from '../../agent/table/owner/life-notes.ts';
import { placeFinder } from '../../agent/table/storage/keys.ts';
import { atDepth, isWithin, parentOf } from '../../agent/table/storage/row-partition.ts';
import { rowRing } from '../../agent/table/storage/row-ring.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { unburied, unsplit, untrueTrees } from '../sim/check/cluster.ts';
import { until } from '../until.ts';
import { cluster, hostId } from './cluster.ts';
import { layouts, testRing } from './network.ts';

useVirtualTime(test);

const schema = { name: 'thing', weight: (row) => row.size };
const keys = Array.from({ length: 120 }, (_, at) => `p${at}`);
const never = new AbortController().signal;
const storesOf = (hosts) =>
  hosts.map(({ id, ring, keyValue }) => ({
    id,
    program: { calls: { ring, tableStore: sub(keyValue, 'table') } },
  }));

/** One host with `count` partitions, which `split` doubles. */
const splittingRing = (count) => {
  const known = layouts([{ version: 1, hosts: [hostId(0)] }]);
  const ring = testRing(hostId(0), known, count, 0, Math.min(count, 32));
  const split = () => known.set([{ version: ring.newest + 1, hosts: [hostId(0)], splits: ring.splits + 1 }]);
  return { ring, split, findPlace: placeFinder(ring) };
};

test('growth: up to 16,384 partitions every number fits 16 bits and is used once', (t) => {
  const { ring, split, findPlace } = splittingRing(256);
  const rows = rowRing(ring);
  const place = findPlace('thing', 'p');
  const wide = findPlace('wide:thing', 'p').partition;
  const used = new Set(rows.partitions);
  for (let splits = 1; splits <= 6; splits++) {
    const before = place.partition;
    split();
    t.is(parentOf(place.partition), before, 'a place that was found before follows the split');
    t.throws(() => rows.owners(before), { code: 'PARTITION_SPLIT' });
    t.is(findPlace('partition', String(before)).partition, atDepth(before, splits));
    t.is(findPlace('wide:thing', 'p').partition, wide);
    for (const partition of rows.partitions) used.add(partition);
  }
  t.is(used.size, 32 + 256 * 127);
  t.true(Math.max(...used) < 2 ** 16);
});

test('growth: both halves start with the cutoff and the floor of the whole, and then go their own ways', async (t) => {
  const store = memoryKeyValue();
  const [whole, first, second] = [3, 3 + 512, 3 + 1_024];
  const ballot = (round) => ({ round, host: hostId(0), run: 1 });
  await store.transact((writer) => {
    raiseCutoff(writer, whole, 50, ballot(4));
    raiseFloor(writer, whole, ballot(7));
    raiseCutoff(writer, first, 60);
    raiseFloor(writer, first, ballot(6));
  });
  t.like(readCutoff(store, first), { cutoff: 60, cleared: ballot(4) });
  t.like(readCutoff(store, second), { cutoff: 50, cleared: ballot(4) });
  for (const half of [first, second]) t.deepEqual(readFloor(store, half), ballot(7));
});

test('growth: each half takes over the last round of collection and its own holds, and the whole is sealed', async (t) => {
  const { split, findPlace } = splittingRing(1);
  const states = collectStates(fakeTables().registers({ name: 'partition' }), findPlace);
  const holds = openHolds({ states, findPlace });
  const held = keys.slice(0, 12);
  await states.change(0, () => ({ epoch: 8, decided: 7, cutoff: 50 }));
  for (const key of held) await holds.take('thing', key);
  split();
  split();
  for (const part of new Set(held.map((key) => findPlace('thing', key).partition))) {
    const own = held.filter((key) => isWithin(findPlace('thing', key).partition, part));
    t.deepEqual(await states.change(part, (now) => now), {
      ...{ epoch: 20, decided: 7, cutoff: 50 },
      holds: own.map((key) => `thing\0${key}`),
    });
  }
  await t.throwsAsync(
    states.change(0, (now) => ({ ...now, cutoff: 99 })),
    { code: 'PARTITION_SPLIT' },
  );
  await holds.letGo('thing', held[0]);
  const { holds: left } = await states.change(findPlace('thing', held[0]).partition, (now) => now);
  t.false(left.includes(`thing\0${held[0]}`));
});

test('growth: rows are served while a host splits its partitions, it resumes after a restart, and new owners get all', async (t) => {
  const slowly = { reindexRows: 1, reindexPauseMs: 2, collectAgeMs: 1, collectEveryMs: 500 };
  const all = await cluster(t, { hosts: 6, owners: 3, store: 'lmdb', ...slowly });
  const [old, added] = [all.hosts.slice(0, 3), all.hosts.slice(3)];
  const rows = added[0].tables.rows(schema);
  const registers = added[0].tables.registers({ name: 'register' });
  await Promise.all(keys.map((key) => rows.put(key, 'a', { size: 1 })));
  await Promise.all(keys.slice(0, 20).map((key) => registers.change(key, 'r', () => key)));
  const next = { version: 2, hosts: added.map(({ id }) => id), splits: 2 };
  all.layouts.set([...all.layouts.versions, next]);

  await all.kill(old[0]);
  t.not(unsplit(storesOf([old[0]])).length, 0);
  await all.restart(old[0]);
  await Promise.all(keys.slice(0, 40).map((key) => rows.put(key, 'a', { size: 2 })));
  await Promise.all(keys.slice(40, 60).map((key) => rows.delete(key, 'a')));
  await Promise.all(added.flatMap(({ ring }) => ring.syncers.map((syncer) => syncer.sync(2, never))));
  await until(() => unsplit(storesOf(all.hosts)).length === 0);
  t.deepEqual(untrueTrees(storesOf(all.hosts)), []);

  all.layouts.set([next]);
  for (const host of old) await all.kill(host);
  await until(() => unburied(storesOf(added), Number.MAX_SAFE_INTEGER).length === 0);
  for (const [at, key] of keys.entries()) {
    t.is((await rows.get(key, 'a'))?.size, at < 40 ? 2 : at < 60 ? undefined : 1);
    if (at < 20) t.is(await registers.get(key, 'r'), key);
  }
});
