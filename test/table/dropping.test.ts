/** Which rows an owner may drop, when, and what it keeps of them. */
import test from 'ava';
import { dropDeleted, dropPromises, roundsOf } from '../../agent/table/gc/empty-registers.ts';
import { overdueTombstones } from '../../agent/table/gc/overdue.ts';
import { registerAges } from '../../agent/table/gc/register-ages.ts';
import { droppedRowsMax, strayRowsMax } from '../../agent/table/limits.ts';
import { heirsToGrow } from '../../agent/table/owner/heirs.ts';
import { raiseFloor, readFloor } from '../../agent/table/owner/life-notes.ts';
import { listRanges, openRangeIndex } from '../../agent/table/owner/range-index.ts';
import { dropTombstones, oldestTombstone } from '../../agent/table/owner/tombstones.ts';
import { dropRows, listGroups, readGroup } from '../../agent/table/storage/row-store.ts';
import { heldBy } from '../../agent/table/strays/held-by.ts';
import { dropStrays, strayPage } from '../../agent/table/strays/stray-rows.ts';
import { openAdoption } from '../../agent/table/sync/adoption.ts';
import { a, b, ballot, c, many, openOwners, register, written } from './owner-rig.ts';

for (const [what, state, drop] of [
  ['tombstones', written(5, null), dropTombstones],
  ['deleted registers', register(5, 5, 0), dropDeleted],
  ['promises', register(0, 5), (world, partition, from) => dropPromises(world, partition, 6, from)],
])
  test(`${what} are dropped in bounded transactions, and in none when none is left`, async (t) => {
    const [world] = openOwners();
    await Promise.all([world.write(many(droppedRowsMax + 1, state)), world.raise(5, ballot(6))]);
    await world.keyValue.transact((writer) => raiseFloor(writer, 0, ballot(6)));
    const from = await drop(world, 0);
    t.deepEqual([Boolean(from), strayPage(world.keyValue, 0).rows.length], [true, 1]);
    t.deepEqual([await drop(world, 0, from), listGroups(world.keyValue)], [undefined, []]);
    await t.notThrowsAsync(world.keyValue.close().then(() => drop(world, 0)));
  });

test('the promise of a cleared register stays, first in its row and then for the whole partition', async (t) => {
  const [world] = openOwners();
  await world.write({ old: register(2, 8, 0), new: register(6, 6, 0), asked: register(0, 9) });
  await world.raise(0, ballot(6)).then(() => dropDeleted(world, 0));
  t.like(
    ['old', 'new'].map((key) => world.read(key)),
    [register(0, 8), { accepted: { ballot: ballot(6) } }],
  );
  t.deepEqual(roundsOf('promise', world.keyValue, 0), { oldest: 8, newest: 9 });
  await dropPromises(world, 0, 9);
  t.deepEqual(
    [world.read('old'), world.read('asked'), readFloor(world.keyValue, 0)],
    [undefined, register(0, 9), ballot(8)],
  );
});

test('a register ages from the first note of its round, and the notes of a clock that was ahead are void', async (t) => {
  const [world] = openOwners();
  const [{ note, oldRound }, { clock }] = [
    registerAges(world, 'promise', { ageMs: 100, everyMs: 10 }),
    world,
  ];
  const noteAt = (nowMs, round) =>
    world.write({ [nowMs]: register(0, round) }).then(() => Object.assign(clock, { nowMs }) && note(0));
  const oldAt = (nowMs, sinceMs?) => Object.assign(clock, { nowMs }) && oldRound(0, sinceMs);
  for (const [nowMs, round] of [
    [9_000, 1],
    [100, 1],
    [109, 2],
    [110, 3],
    [125, 3],
    [130, 4],
  ])
    await noteAt(nowMs, round);
  t.deepEqual(
    [oldAt(199), oldAt(200), oldAt(209), oldAt(210), oldAt(230), oldAt(230, 1)],
    [undefined, 1, 1, 3, 4, 3],
  );
  await noteAt(235, 5).then(() => t.is(oldAt(235, 10), 3));
  await dropPromises(world, 0, 5);
  t.deepEqual([oldAt(334), oldAt(335)], [undefined, 5]);
});

test('a tombstone is overdue after its age and two periods, which an owner looks up once a period', async (t) => {
  const [world] = openOwners();
  const look = overdueTombstones(world, { collectAgeMs: 100, collectEveryMs: 10 });
  const at = (nowMs) => Object.assign(world.clock, { nowMs }) && look();
  await world.write({ k: written(5, null) });
  t.deepEqual([125, 135, 136].map(at), [null, null, { forMs: 31, absent: [], isUnsettled: false }]);
  for (const host of [a, b, c]) world.members.set(host, 'dead');
  world.known.set([
    { version: 1, hosts: [c] },
    { version: 2, hosts: [a, b] },
  ]);
  t.deepEqual(at(200), { forMs: 95, absent: [b, c], isUnsettled: true });
  world.known.set([{ version: 3, hosts: [c] }]);
  t.is(at(300), null);
});

test('the index has large groups and the fences of splits, and only complete child ranges join the collection', async (t) => {
  const [world] = openOwners();
  const { keyValue, write, findPlace } = world;
  const fences = {
    'p\0a': ['born'],
    'p\0b': ['born', 'grown'],
    'p\0c': ['born', 'gone'],
    'p\0d': ['closed'],
    p: ['closed'],
    q: ['watched'],
  };
  for (const [key, names] of Object.entries(fences))
    for (const name of names) await write({ [name]: written(1) }, 't/fence', key);
  for (const rows of [2, 3]) await write(many(rows, written(1)), 't', `${rows}`);
  await write({ ...many(3, written(1)), k: written(5, null) }, 't', 'p\0a');
  const index = (splitRows) => openRangeIndex({ ...world, formats: { has: () => true } }, { splitRows });
  const listed = () =>
    listRanges(keyValue, {})
      .entries.map(({ record }) => record.partitionKey.at(-1))
      .sort()
      .join('');
  t.deepEqual([await index(2).fill(), listed()], [false, '3aabcdp']);
  await keyValue.transact((writer) => dropRows(writer, findPlace('t', '3'), 3));
  t.deepEqual(await heirsToGrow(world, 0), [{ table: 't/fence', partitionKey: 'p\0a' }]);
  await index(2).prune(listRanges(keyValue, {}).entries);
  t.is(await index(1).fill().then(listed), '2aabcdp');
  await world.raise(5).then(() => dropTombstones(world, 0));
  t.is(oldestTombstone(keyValue, 0, 9), 5);
});

test('a stray row may go if the owner has it, has a newer one, has collected it or has split its range', async (t) => {
  const [stray, owner] = openOwners();
  await stray.write({
    same: written(20),
    older: written(20),
    collected: written(10),
    'kept newer': written(20),
    'kept unknown': written(11),
  });
  await owner.write({ same: written(20), older: written(21), 'kept newer': written(19) });
  await stray.write(
    { outbid: register(6), cleared: register(4), 'kept higher': register(7), 'kept absent': register(5) },
    'r',
  );
  await owner.write({ outbid: register(7), 'kept higher': register(6, 9) }, 'r');
  for (const [fence, wallMs] of Object.entries({ gone: 20, grown: 10, born: 10 })) {
    await stray.write({ [fence]: written(wallMs) }, 't', `p\0${fence}`);
    await owner.write({ [fence]: written(1) }, 't/fence', `p\0${fence}`);
  }
  await stray.write({ closed: written(20) }, 't/fence', 'p\0gone');
  const asked = { host: b, partition: 0, collected: { cutoff: 10, cleared: ballot(5) } };
  const held = await heldBy(stray, asked, strayPage(stray.keyValue, 0).rows);
  t.is(
    held
      .map(({ sortKey }) => Buffer.from(sortKey))
      .sort()
      .join(),
    'cleared,collected,gone,grown,older,outbid,same',
  );
});

test('stray rows go a page at a time, except one that has changed since it was read', async (t) => {
  const [{ write, keyValue, findPlace, own }] = openOwners();
  await write(many(strayRowsMax + 1, written(1)));
  const { rows, next } = strayPage(keyValue, 0);
  t.like(strayPage(keyValue, 0, next), { rows: { length: 1 }, next: undefined });
  await own.put({ ...rows[0], sortKey: String(Buffer.from(rows[0].sortKey)), ...written(2) });
  for (const count of [strayRowsMax - 1, 0])
    t.is(await keyValue.transact((writer) => dropStrays(writer, findPlace, 0, rows)), count);
  t.like(readGroup(keyValue, findPlace('t', 'p')), { rows: 2, weight: 6 });
});

test('an adoption forgets only what its source has collected, and no promise', async (t) => {
  const [world] = openOwners();
  const kept = { later: written(11), high: register(5), deleted: register(4, 4, 0), held: register(4) };
  await world.write({ ...kept, old: written(10), low: register(4, 7) });
  await world.write({ moved: written(1) }, 't', 'p\0x');
  const readKept = () => [
    ...Object.keys(kept).map((key) => world.read(key)),
    world.read('moved', 't', 'p\0x'),
  ];
  const [before, { rows }] = [readKept(), strayPage(world.keyValue, 0)];
  const keys = new Map(
    rows.map(({ sortKey, keyDigest }) => [String(Buffer.from(sortKey)), keyDigest.toString('latin1')]),
  );
  for (const ahead of [{ upTo: 10 }, { cleared: ballot(5) }])
    await openAdoption(world).forget(0, [...keys.values()], new Set([keys.get('held')]), ahead);
  t.deepEqual([readKept(), world.read('old'), world.read('low')], [before, undefined, register(0, 7)]);
});
