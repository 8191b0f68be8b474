/** Owners among themselves: comparing, taking over a layout, and recovering damaged rows or a lost disk. */
import test from 'ava';
import { floorLeadRounds, healBytesMax, healPassesMax, repairsPerDisk } from '../../agent/table/limits.ts';
import { noteLife, readFloor, readLives } from '../../agent/table/owner/life-notes.ts';
import { findDamaged } from '../../agent/table/recovery/damaged-rows.ts';
import { rebirth } from '../../agent/table/recovery/rebirth.ts';
import { rowRecall } from '../../agent/table/recovery/row-recall.ts';
import { openRowRepair } from '../../agent/table/recovery/row-repair.ts';
import { wholeness } from '../../agent/table/recovery/wholeness.ts';
import { antiEntropy } from '../../agent/table/sync/anti-entropy.ts';
import { healer } from '../../agent/table/sync/healer.ts';
import { tableSyncer } from '../../agent/table/sync/syncer.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { a, b, c, failing, many, openOwners, register, written } from './owner-rig.ts';

useVirtualTime(test);
const { sleep } = steadyTimers;
const { signal } = new AbortController();

test('healing counts what it moves each way, and the registers that stay refused', async (t) => {
  const [mine, theirs] = openOwners();
  await mine.write({
    same: written(1),
    old: written(1),
    new: written(2),
    here: written(1, Buffer.alloc(healBytesMax)),
  });
  await theirs.write({ same: written(1), old: written(2), new: written(1), there: written(1) });
  const [settled, counts] = [[], { found: 0, done: 0 }];
  const { healAll, isHealing } = healer({
    ...mine,
    settle: () => settled.push([isHealing(0), isHealing(1)]),
  });
  const count = (name) => (rows) => Object.assign(counts, { [name]: counts[name] + rows });
  t.deepEqual(await healAll(b, [0], { found: count('found'), done: count('done') }), {
    pulled: 3,
    pushed: 2,
    left: 0,
    isEven: true,
  });
  t.deepEqual(counts, { found: 4, done: 4 });
  await mine.write({ x: register(0, 9), y: register(2) }, 'r');
  await theirs.write({ x: register(2), y: register(0, 9) }, 'r').then(() => mine.raise(1));
  t.like(await healAll(b, [0]), { left: 2, isEven: false });
  t.deepEqual([settled, isHealing(0)], [Array(2 * healPassesMax).fill([true, false]), false]);
});

test('owners are compared at the start, on their return and after a change, and rest while they are equal', async (t) => {
  const [world] = openOwners();
  const [asked, keyValue, results] = [[], { writes: 0 }, [{ pulled: 2 }, { pushed: 3 }, { left: 1 }]];
  const healAll = async (host, partitions, { found, done }) => {
    asked.push(host);
    found(5);
    done(2);
    t.deepEqual([partitions, entropy.status().rowsToHeal], [[0], 3]);
    return { pulled: 0, pushed: 0, left: 0, ...results.shift() };
  };
  const entropy = antiEntropy(
    { ...world, keyValue, clock: steadyClock, healer: { healAll } },
    { compareEveryMs: 1_000 },
  );
  const after = (event, waitMs = 1) =>
    Promise.try(event)
      .then(() => sleep(waitMs))
      .then(() => asked.splice(0).sort());
  const set =
    (...states) =>
    () =>
      states.map((state) => world.members.set(b, state));
  t.is((await after(entropy.start, 9_500)).length, 5);
  t.deepEqual(entropy.status(), { rowsToHeal: 0, hostsToCompare: 0, rowsPulled: 2, rowsPushed: 3 });
  t.deepEqual(await after(set('suspect', 'alive')), []);
  for (const state of ['dead', 'left']) t.deepEqual(await after(set(state, 'alive')), [b]);
  for (const event of [entropy.hurry, () => world.known.set(world.known.versions)])
    t.deepEqual(await after(event), [b, c]);
  t.deepEqual([await after(set('dead'), 29_500), await after(set(), 2_000)], [[], [c]]);
  t.deepEqual([await after(() => keyValue.writes++, 3_000), await after(entropy.hurry)], [[c], [c]]);
  await entropy.stop();
  t.is(world.known.listeners.size, 0);
});

test('a sync estimates what is left from the partitions that are done, and repeats only one that was busy', async (t) => {
  const [world] = openOwners();
  const [compared, left, checked, faults] = [[], [], [], [failing('BUSY')]];
  const ownerSets = (partition) =>
    [[b], [[a], [a, b], [a, b], [a, b], [b]][partition]].map((owners, at) => ({
      layoutVersion: at + 1,
      owners,
      quorum: 1,
    }));
  const compare = async (_host, partitions) =>
    compared.push(partitions) && partitions.filter((each) => each < 3);
  const heal = async (_host, partition, { done }) => {
    await sleep(10 * partition + 10).then(() => done([10, 4, 1][partition]));
    left.push(syncer.progress()?.rows);
    if (partition === 2) faults.pop()?.();
  };
  const ring = { partitions: [0, 1, 2, 3, 4], ownerSets };
  const syncer = tableSyncer({
    ...world,
    ring,
    healer: { compare, heal },
    whole() {},
    sound: (each) => checked.push(each),
    rows: () => 7,
  });
  await syncer.sync(2, signal);
  t.deepEqual([compared, left.slice(0, 3), checked], [[[0, 1, 2, 3], [2]], [undefined, 16, 6], [0]]);
  t.deepEqual([syncer.progress(), syncer.held()], [undefined, { rows: 7, bytes: 0 }]);
  ring.ownerSets = (partition) => ownerSets(partition).map((set) => ({ ...set, quorum: 2 }));
  await t.throwsAsync(syncer.sync(2, signal), { code: 'QUORUM_MISSED' });
});

for (const [title, recover] of Object.entries({
  'a lost disk': (world) => rebirth({ ...world, healer: healer(world), isUnused: () => false }, 1, signal),
  'a damaged row': async (world) => {
    await world.write({ k: register(1) }).then(() => world.damage('k'));
    await rowRecall(world)(0, findDamaged(world.keyValue, 0).found, 0);
  },
}))
  test(`after ${title} a register keeps its ballot only if a quorum holds it, and promises and lives are back`, async (t) => {
    const floor = 51 + floorLeadRounds;
    for (const [round, expected] of [
      [40, 40],
      [30, floor],
    ]) {
      const [world, ...others] = openOwners();
      await Promise.all([others[0].write({ k: register(40, 50) }), others[1].write({ k: register(round) })]);
      await others[0].keyValue.transact((writer) => noteLife(writer, 'former', 7));
      await recover(world);
      t.deepEqual(
        [world.read('k').accepted.ballot.round, readFloor(world.keyValue, 0).round],
        [expected, floor],
      );
      t.deepEqual(readLives(world.keyValue), { [a]: 1, former: 7 });
    }
  });

test('each repair costs one life of the disk however often it is tried, and brings the companions along', async (t) => {
  const [world, ...others] = openOwners();
  for (const each of [world, ...others])
    await each.write({
      k: { ...written(1), brings: [{ table: 't/sub', sortKey: 'k' }] },
      x: written(1, null),
    });
  for (const each of others) await each.write({ k: written(1) }, 't/sub');
  const recall = rowRecall(world);
  const repair = async () => {
    await Promise.all([world.damage('k'), world.damage('x')]);
    return [await recall(0, findDamaged(world.keyValue, 0).found, 0), readLives(world.keyValue)[a]];
  };
  others[0].checkWhole = failing('BUSY');
  t.deepEqual([...(await repair()), ...(await repair())], [2, 1, 2, 1]);
  others[0].checkWhole = () => {};
  t.deepEqual([...(await repair()), ...(await repair())], [0, 1, 0, 2]);
  t.deepEqual(await healer(world).compare(b, [0]), []);
  t.deepEqual(...[world, others[0]].map(({ own }) => own.tally({ table: 't', partitionKey: 'p' })));
  await world.keyValue.transact((writer) => noteLife(writer, a, repairsPerDisk - 1));
  await t.throwsAsync(repair(), { message: /Replace this disk/ });
});

test('damaged rows are given up only by an only owner, when the operator says so, and only at the start', async (t) => {
  for (const [discards, isOnly, left] of [
    [true, true, 0],
    [undefined, true, 1],
    [true, false, 1],
  ]) {
    const [world, other] = openOwners();
    other.checkWhole = failing('BUSY');
    await world.write({ k: written(1), later: written(1) }).then(() => world.damage('k'));
    const repair = openRowRepair({ ...world, isWhole: () => true, isOnlyOwner: () => isOnly }, { discards });
    repair.start();
    await sleep(10);
    t.is(findDamaged(world.keyValue, 0).found.length, left);
    await world.damage('later').then(() => repair.mend(0, signal));
    t.is(repair.damaged, left + 1);
    t.true(world.records.some(({ fields }) => fields.names?.includes('t p k')));
    await repair.stop();
  }
});

test('an empty store answers for nothing until its life is known, and for shared rows only after their recovery', async (t) => {
  const [world] = openOwners();
  const [lives, stop] = [[], new AbortController()];
  const whole = wholeness(
    { ...world, runtime: world },
    async (life) => lives.push(life) > 1 || failing('BUSY')(),
  );
  world.ring.life = undefined;
  world.known.set([{ version: 1, hosts: [a] }]);
  const [restored, ...aborted] = [whole.restore(signal), whole.restore(stop.signal), whole.wait(stop.signal)];
  await sleep(1).then(() => stop.abort(new Error('stop')));
  await Promise.all(aborted.map((each) => t.throwsAsync(each)));
  t.throws(() => whole.check(0), { code: 'BUSY' });
  world.ring.life = 2;
  t.notThrows(() => whole.check(0));
  world.known.set([{ version: 2, hosts: [a, b] }]);
  t.throws(() => whole.check(0), { code: 'BUSY' });
  await restored.then(() => whole.restore(signal));
  t.deepEqual([lives, whole.isWhole, world.known.listeners.size], [[2, 2], true, 0]);
});

for (const count of [0, 20])
  test(`a copy adopts no cutoff while a register is refused, with ${count} other rows that differ`, async (t) => {
    const [mine, theirs] = openOwners();
    await mine.write({ x: register(0, 9) }, 'r');
    await theirs.write({ x: register(2) }, 'r');
    await mine.write(many(count, written(30)));
    await theirs.write(many(count, written(20)));
    await theirs.raise(10);
    const { fetch } = theirs.own;
    theirs.own.fetch = async (ask) => {
      const answer = fetch(ask);
      if (answer.rows[0].table !== 'r') await sleep(1);
      return answer;
    };
    await t.throwsAsync(healer(mine).copy(b, 0, signal), { code: 'BUSY' });
  });
