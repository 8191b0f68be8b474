/** Which packs are rewritten, by whom, and what the janitor does about disks that nobody looks after. */
import test from 'ava';
import { cleanSlotsMax, leafBlocks, nodeChildren, scatteredPacksMin } from '../../agent/disk/limits.ts';
import { lostBytes } from '../../agent/disk/point/compare.ts';
import { startJanitor } from '../../agent/disk/reclaim/janitor.ts';
import { reclaim } from '../../agent/disk/reclaim/reclaim.ts';
import { planCleaning, planGathering, surveyDisk } from '../../agent/disk/reclaim/survey.ts';
import { emptyRoot, openRecords } from '../../agent/disk/record.ts';
import { fail, range, runtime, signal, sleep } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { memoryStore } from './memory-store.ts';

useVirtualTime(test);

const run = (count, first = 0) => range(count).map((index) => [first + index, 1]);
const sparse = [run(128), run(127)];

/** Disk `d` after these writes, with one change to sweep. */
const diskAfter = async (writes, fields = {}) => {
  const [disk, records] = [memoryStore(), openRecords(fakeTables())];
  for (const marks of writes) await disk.write(marks);
  const record = {
    ...disk.record,
    state: 'ready',
    holder: null,
    parents: [],
    segments: [],
    changes: 1,
    swept: 0,
    ...fields,
  };
  await records.change('d', () => record);
  const inventory = { list: () => [], async share() {} };
  const parts = {
    runtime,
    records,
    store: { ...disk.store, inventory },
    compactions: { run: (work) => work() },
    stopping: signal,
  };
  return { disk, record, records, inventory, parts };
};

test('cleaning: the emptiest packs go first, those of points last, in bounded rounds', (t) => {
  const pack = (live, slots, isInPoint = false) => ({ live, slots, isInPoint });
  const many = (count, live, slots) => range(count).map(() => pack(live, slots));
  for (const [packs, rounds] of [
    [[pack(500, 1000), pack(250, 1000, true), pack(1, 64)], []],
    [[pack(1, 65), pack(1, 1)], [[0]]],
    [[pack(249, 1000, true), pack(49, 100), pack(300, 1000)], [[2, 1, 0]]],
    [many(33, cleanSlotsMax / 32, 1000), [range(32), [32]]],
    [[...many(64, 63, 63), pack(64, 64)], []],
    [[...many(65, 63, 63), pack(64, 64)], [range(65)]],
  ])
    t.deepEqual(
      planCleaning({ ownPacks: packs.map((each, id) => ({ ...each, id, leaves: [id] })) }).map(
        ({ packIds, leaves }) => [[...packIds], [...leaves]],
      ),
      rounds.map((ids) => [ids, ids]),
    );
  const [a, b, c, d] = [cleanSlotsMax - 1, 1, 2, 3].map((blocks) => ({ blocks }));
  t.deepEqual(planGathering({ scattered: [a, b, c, d] }), [
    [a, b],
    [c, d],
  ]);
});

test('survey: a leaf is scattered from 24 packs on that hold little of it, and that nothing else uses', async (t) => {
  const leaf = nodeChildren + 17;
  const first = leaf * leafBlocks;
  const { disk, record } = await diskAfter([
    ...range(scatteredPacksMin).map((index) => run(2, first + 2 * index)),
    run(256, first + 100),
  ]);
  const ids = [...disk.packs.keys()].slice(0, scatteredPacksMin);
  const survey = (fields, inherited = []) =>
    surveyDisk(disk.store, { ...record, ...fields }, signal, new Set(inherited));
  t.deepEqual((await survey()).scattered, [{ leaf, blocks: 48, packIds: new Set(ids) }]);
  t.like((await survey()).ownPacks[0], { live: 3, slots: 3, leaves: [0, nodeChildren, leaf] });
  t.deepEqual((await survey({}, [ids[0]])).scattered, []);
  t.deepEqual((await survey({ snapshots: [{ ...record, cut: 'c' }] })).scattered, []);
  t.deepEqual((await survey({ pins: [record] })).ownPacks, []);
});

test('points: overwritten and discarded blocks are counted once, wherever they lie', async (t) => {
  const far = (nodeChildren + 1) * leafBlocks;
  const { disk, record } = await diskAfter([[...run(10), ...run(5, 20), ...run(8, far)]]);
  await disk.write([...run(2, 3), ...run(12, 9), ...run(1, leafBlocks)]);
  await disk.edit((editor) => editor.zero(far + 5, 100));
  const lost = (after) => lostBytes(disk.store, record.root, after, signal);
  t.deepEqual(await Promise.all([record.root, disk.record.root, emptyRoot].map(lost)), [
    0,
    7 * 4096,
    23 * 4096,
  ]);
});

test('reclaim: only a disk that nothing writes is cleaned without its writer, and only an unused record is removed', async (t) => {
  const snapshots = [{ root: emptyRoot }];
  for (const [writes, fields, expected] of [
    [sparse, {}, { version: 2, swept: 2 }],
    [sparse, { holder: {} }, { version: 1, swept: 0 }],
    [sparse, { segments: [{}] }, { version: 1, swept: 1 }],
    [sparse, { loadingVersion: 1 }, { version: 1, swept: 1 }],
    [sparse, { swept: 1 }, { version: 1, swept: 1 }],
    [[], { state: 'creating' }, { version: 1, swept: 0 }],
    [[], { holder: {} }, { version: 1, swept: 1 }],
    [[], { state: 'deleted', snapshots }, { version: 1, swept: 1 }],
    [[], { state: 'deleted', pins: snapshots }, { version: 1, swept: 1 }],
    [[], { state: 'deleted', swept: 1 }, undefined],
  ]) {
    const { parts, records } = await diskAfter(writes, fields);
    t.deepEqual((await reclaim(parts, 'd', [])).next, []);
    const after = await records.get('d');
    t.deepEqual(after && { version: after.version, swept: after.swept }, expected, JSON.stringify(fields));
  }
});

test('reclaim: what has changed in the record during the survey is not undone', async (t) => {
  const [parents, pointSpace] = [[{ pinId: 'p', diskId: 'parent' }], { bytes: 5, changes: 2 }];
  for (const [fields, meanwhile, expected] of [
    [{ state: 'deleted' }, { changes: 2 }, { swept: 1 }],
    [{ state: 'deleted' }, { parents }, { swept: 1 }],
    [{ parents, pointSpace: { bytes: 5 } }, { uid: 'successor' }, {}],
    [{ parents }, { createdVersion: 9 }, { swept: 1 }],
    [
      { parents },
      { parents: [...parents, { pinId: 'q' }] },
      { swept: 1, changes: 2, parents: [{ pinId: 'q' }] },
    ],
    [{ pointSpace: { bytes: 9 } }, { swept: 2, pointSpace }, {}],
    [{ pointSpace: { bytes: 9, changes: 1 } }, {}, { swept: 1, pointSpace: { bytes: 0, changes: 1 } }],
  ]) {
    const { parts, record, records, inventory } = await diskAfter([], fields);
    inventory.list = async function* () {
      yield* await records.change('d', (now) => ({ ...now, ...meanwhile })).then(() => []);
    };
    t.deepEqual((await reclaim(parts, 'd', [])).next, fields.parents ? ['d', 'parent'] : []);
    t.deepEqual(await records.get('d'), { ...record, ...meanwhile, ...expected });
  }
});

test('reclaim: a pin ends only when its clone lists it no more', async (t) => {
  const pins = ['kept', 'ended', 'gone'].map((id) => ({
    pinId: id,
    diskId: id === 'gone' ? id : 'clone',
    root: emptyRoot,
  }));
  const { parts, records, record } = await diskAfter([], { pins });
  await records.change('clone', () => ({ parents: [{ pinId: 'other' }, { pinId: 'kept' }] }));
  for (const _ of range(2)) await reclaim(parts, 'd', pins);
  t.deepEqual(await records.get('d'), { ...record, pins: [pins[0]], changes: 3, swept: 3 });
});

test('reclaim: a scattered leaf is gathered only while the guest is quiet, and no new snapshot shares it', async (t) => {
  const snapshots = ['old', 'older'].map((id) => ({ id, root: emptyRoot }));
  for (const [isQuiet, added, rewrites, next] of [
    [true, [], 1, ['d']],
    [true, [{ id: 'new' }], 0, ['d']],
    [false, [], 0, []],
  ]) {
    const { parts } = await diskAfter(
      range(scatteredPacksMin).map((index) => run(4, 4 * index)),
      { snapshots, holder: {} },
    );
    const moved = [];
    const log = {
      latest: () => ({ snapshots: [...snapshots, ...added] }),
      rewrite: (work) => work({ relocate: (leaf) => moved.push(leaf) }),
    };
    t.deepEqual(await reclaim(parts, 'd', [], { log, isQuiet: () => isQuiet }), {
      next,
      surveyMs: 0,
      chunkCount: 24,
      isScattered: true,
    });
    t.is(moved.length, rewrites);
  }
});

/** Hosts are named for their state. A sweep comes every second. */
const janitorOf = (t, parts, writers = [], leads = true) => {
  const is = (state) => (host) => host === state;
  const hosts = {
    leads: () => leads,
    isReachable: is('up'),
    isLeaving: is('leaving'),
    isRemoved: is('removed'),
  };
  const [stop, settings] = [new AbortController(), { refreshEveryMs: 100, sweepEveryMs: 1_000 }];
  const janitor = startJanitor(
    { ...parts, hosts, settings, calls: { ask: () => fail('UNREACHABLE') }, stopping: stop.signal },
    () => writers,
  );
  t.teardown(() => stop.abort() ?? janitor.stop());
  return janitor;
};

for (const [hostId, other, afterSweeps] of [
  ['up', 'leaving'],
  ['down', 'up'],
  ['leaving', 'up'],
  ['down', 'leaving', 11],
  ['removed', 'up', 1],
])
  test(`janitor: a writer whose host is ${hostId}, with a log on one that is ${other}, loses its disk ${afterSweeps ? `in sweep ${afterSweeps}` : 'never'}`, async (t) => {
    const segments = [other, 'up'].map((last) => ({
      quorum: 2,
      copies: [hostId, 'up', last].map((hostId) => ({ hostId })),
    }));
    const { parts, records } = await diskAfter([], { holder: { hostId, exportId: 'e' }, segments });
    janitorOf(t, parts);
    await sleep(500);
    for (const sweeps of range(13)) {
      t.is((await records.get('d')).holder === null, sweeps >= afterSweeps);
      await sleep(1_000);
    }
    t.is((await records.get('d')).swept > 0, hostId !== 'up');
  });

test('janitor: a damaged map is reported from the second failure on, and is then tried less often', async (t) => {
  const { parts, inventory } = await diskAfter([]);
  const codes = ['DAMAGED', 'BUSY', 'DAMAGED'];
  inventory.list = () => codes.splice(0, 1).map(fail);
  const janitor = janitorOf(t, parts, [], false);
  await sleep(1_500);
  janitor.poke('d');
  t.deepEqual(await sleep(150).then(janitor.problems), []);
  for (const ms of [100, 900])
    t.like(await sleep(ms).then(janitor.problems), [
      { reason: 'VOLUME_MAP_DAMAGED', text: 'the block map of disk d cannot be read. damaged' },
    ]);
  t.deepEqual(await sleep(100).then(janitor.problems), []);
});

test('janitor: a large disk in use rests longer between surveys, unless much may be free or its log is stuck', async (t) => {
  const large = await diskAfter([]);
  const chunks = range(319).map((id) => ({ id }));
  const root = { map: null, base: { manifest: { pack: { id: 'manifest', slots: 1 } } } };
  const surveysOf = async ([fields, problem]) => {
    const record = { ...large.record, root, holder: {}, changes: 6, swept: 5, ...fields };
    let surveys = 0;
    const content = () => sleep(10).then(() => ++surveys && { kind: 'chunks', chunks });
    const log = { latest: () => record, committed: () => record, problem: () => problem, refresh() {} };
    const parts = {
      runtime,
      records: { get: async () => record, change() {} },
      store: { ...large.parts.store, images: { content } },
    };
    janitorOf(t, parts, [{ log, isQuiet: () => false }], false);
    return [await sleep(550).then(() => surveys), await sleep(5_000).then(() => surveys > 1)];
  };
  const cases = [
    [{ swept: 6 }],
    [{ deletedAtChange: 5 }],
    [{ deletedAtChange: 6 }],
    [{ changes: 7 }],
    [{}, 'stuck'],
  ];
  t.deepEqual(await Promise.all(cases.map(surveysOf)), [
    [0, false],
    [1, true],
    [2, true],
    [2, true],
    [2, true],
  ]);
});
