/** Background work on one host: moving wide tables, settling fences, and splitting ranges and partitions. */
import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { featureRegisters } from '../../agent/table/feature-registers.ts';
import { collector } from '../../agent/table/gc/collector.ts';
import { openReindexer } from '../../agent/table/growth/reindexer.ts';
import { doubtRetryMs, droppedRowsMax, syncBackoffCapMs } from '../../agent/table/limits.ts';
import { splitPoint } from '../../agent/table/split/split-point.ts';
import { groupKey } from '../../agent/table/storage/keys.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { openGroupList } from '../../agent/table/wide/list-groups.ts';
import { openMover } from '../../agent/table/wide/mover.ts';
import { firstMove, secondMove } from '../../agent/table/wide/moves.ts';
import { risingFormats } from '../fake/formats.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { network } from './network.ts';
import { b, failing, many, openOwners, written } from './owner-rig.ts';

useVirtualTime(test);
const { sleep } = steadyTimers;
const { signal: stopping } = new AbortController();

for (const [move, waitMs, progress, expected] of [
  [firstMove, 30_000, undefined, ['freeze', 'copy', 'moved', 'delete', 'cleaned']],
  [firstMove, 30_000, 'moved', ['delete', 'cleaned']],
  [secondMove, 600_000, undefined, ['freeze', 'move', 'cleaned']],
  [secondMove, 600_000, 'cleaned', []],
])
  test(`another owner finishes the move for ${move.feature} from stage ${progress ?? 'none'}, after a wait`, async (t) => {
    const steps = [];
    const step = (name?) => (to) => steps.push(name ?? to);
    const world = {
      ...openOwners()[0],
      stopping,
      clock: steadyClock,
      formats: fixedFormats(),
      foundedFormat: 1,
      leaders: { of: () => b },
      listGroups: (names) => [...names, 'unknown'].map((table) => ({ table })),
    };
    const table = { copyGroup: step('copy'), moveGroup: step('move'), deleteGroup: step('delete') };
    const mover = openMover(
      world,
      move,
      { progress: () => progress, freeze: step('freeze'), advance: step() },
      new Map([['t', table]]),
    );
    mover.start();
    await sleep(waitMs - 1);
    t.deepEqual([steps, mover.isMoving()], [[], !progress]);
    await sleep(2_001).then(() => t.deepEqual([steps, mover.isMoving()], [expected, false]));
    await mover.stopped();
  });

test('partition keys are listed from a quorum of hosts that are upgraded, running and have their rows', async (t) => {
  for (const fault of [
    { isWhole: () => false },
    { stopping: AbortSignal.abort() },
    { formats: fixedFormats(1) },
  ]) {
    const [net, owners] = [network(), openOwners()];
    const [list] = owners.map((world, at) =>
      openGroupList({
        ...world,
        stopping,
        rpc: net.rpc(world.self),
        formats: fixedFormats(),
        isWhole: () => true,
        ...(at === 2 && fault),
      }),
    );
    for (const table of ['t', 'other']) await owners[1].write({ k: written(1) }, table);
    t.deepEqual(await list(['t']), [{ table: 't', partitionKey: 'p' }]);
    net.kill(b);
    await t.throwsAsync(list(['t']), { code: 'QUORUM_MISSED' });
  }
});

test('the table of a feature is empty and refuses changes until the cluster has the feature', async (t) => {
  const [plain, formats] = [fakeTables().registers({ name: 't' }), risingFormats()];
  const table = featureRegisters(plain, formats, 'wideTables', 'write');
  const read = (from) => Promise.all([from.get('p', 'k'), from.range('p', { limit: 1 }), from.digest('p')]);
  await plain.change('p', 'k', () => 1);
  await t.throwsAsync(
    table.change('p', 'k', () => 2),
    { code: 'CONFLICT' },
  );
  t.deepEqual(await read(table), [undefined, { entries: [], more: false }, undefined]);
  formats.rise();
  t.deepEqual(await read(table), await read(plain));
});

test('a fence in doubt is looked up each second until it is settled, and tombstones go as soon as the cutoff rises', async (t) => {
  const [world] = openOwners();
  await world.write({ ...many(droppedRowsMax + 1, written(5, null)), later: written(6, null) });
  await world.own.collect({ partition: 0, state: { epoch: 1 }, fence: { layout: 1, upTo: 5 } }, b);
  let looks = 0;
  const change = (_partition, next) =>
    ++looks < 2 ? failing('QUORUM_MISSED')() : next({ epoch: 1, decided: 1, cutoff: 5 });
  const running = collector({ ...world, states: { change }, reindexer: { check() {} } });
  running.start();
  for (const partition of [512, 0, 0]) await sleep(1).then(() => running.doubt(partition));
  t.is(await sleep(doubtRetryMs / 2).then(() => looks), 1);
  await sleep(3 * doubtRetryMs);
  t.deepEqual(
    [
      looks,
      Object.keys(many(droppedRowsMax + 1, 0)).some((key) => world.read(key)),
      world.read('later').value,
    ],
    [2, false, null],
  );
  await world.raise(6).then(() => running.drop(0));
  t.deepEqual(await sleep(1).then(() => listGroups(world.keyValue)), []);
  await running.stop();
});

test('the halves of a partition are not ready while one of its rows cannot be moved, which is tried again', async (t) => {
  const [world] = openOwners();
  const { keyValue, known, ring } = world;
  await world.write(many(3, written(1)));
  const key = groupKey(0, world.findPlace('t', 'p').group);
  const [record, reindexer] = [keyValue.get(key), openReindexer(world, { reindexRows: 2 })];
  await keyValue.transact((writer) => writer.delete(key)).then(reindexer.start);
  known.set([{ ...known.versions[0], splits: 1 }]);
  await sleep(10).then(() => keyValue.transact((writer) => writer.put(key, record)));
  t.throws(() => reindexer.check(ring.partitions[0]), { code: 'PARTITION_SPLIT' });
  await sleep(syncBackoffCapMs);
  t.deepEqual([0, ...ring.partitions].map(reindexer.isReady), [false, true, true]);
  await reindexer.stop();
  t.is(known.listeners.size, 0);
});

test('a range is never split between the versions of one name, also if it has shrunk meanwhile', async (t) => {
  for (const [keys, expected] of [
    [[], undefined],
    [['a', 'a\0x', 'a\0y', 'b'], undefined],
    [['a', 'b\0x'], 'b'],
  ]) {
    const [world] = openOwners();
    for (const key of keys) await world.write({ [key]: written(1) });
    t.is(await splitPoint(world, world.findPlace('t', 'p'), { rows: 4 }, 1, stopping), expected);
  }
});
