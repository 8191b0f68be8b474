/** When garbage is looked for, and which answers keep a chunk or a reference from going. */
import test from 'ava';
import { openBacklog } from '../../agent/chunk/gc/backlog.ts';
import { collector } from '../../agent/chunk/gc/collect.ts';
import { openCollection } from '../../agent/chunk/gc/collection.ts';
import { debts as openDebts } from '../../agent/chunk/gc/debt.ts';
import { orphans } from '../../agent/chunk/gc/orphans.ts';
import { withReleaseNotices } from '../../agent/chunk/gc/release-notices.ts';
import * as limits from '../../agent/chunk/limits.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { hourMs, minuteMs } from '../../proto/units.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fail, idOf, outcomeOf, range, runtime, signal, sleep } from './virtual-runtime.ts';

useVirtualTime(test);

const pace = { run: (_piece, work) => work() };
const heldClock = { ...runtime.clock, agreement: { agreedMs() {} } };

test('backlog: its time stands still between agents, and an entry that was renewed is not removed as the old one', async (t) => {
  const parts = { ...runtime, store: memoryKeyValue(), bytesOf: Number };
  const first = openBacklog(parts);
  await first.add(range(3).map(idOf));
  const old = first.get(idOf(1));
  await sleep(10).then(() => first.add([old.id]));
  await first.remove([old]);
  const second = await sleep(500).then(() => openBacklog(parts));
  const [kept, renewed] = [
    { id: idOf(2), sinceMs: 0, bytes: 2 },
    { ...old, sinceMs: 10 },
  ];
  t.deepEqual(
    [-1, 0, 9, 10].map((ms) => [...second.pages(ms)].flat()),
    [[], [kept], [kept], [kept, renewed]],
  );
  await sleep(5).then(second.save);
  t.deepEqual([openBacklog(parts).nowMs(), second.bytes()], [15, 3]);
  const failing = (code) =>
    openBacklog({ ...parts, store: { ...memoryKeyValue(), transact: () => fail(code) } });
  await t.throwsAsync(failing('INTERNAL').add([old.id]), { code: 'INTERNAL' });
  const full = failing('DISK_FULL');
  await full.add([old.id, kept.id]);
  await full.remove([old]);
  t.deepEqual([full.bytes(), full.get(kept.id)], [2, kept]);
});

test('collector: a hurry covers only the garbage so far that nobody reads, and a failure holds up no other', async (t) => {
  const [plain, read, failing, putAgain, later] = range(5).map(idOf);
  const [here, listeners, counted] = [new Set([plain, read, failing, putAgain]), [], []];
  const backlog = openBacklog({ ...runtime, store: memoryKeyValue(), bytesOf: () => 1 });
  const files = {
    list: () => here,
    onPut: (listener) => listeners.push(listener),
    remove: (id) => (id === failing ? fail('BUSY') : here.delete(id)),
  };
  const references = { any: async () => false };
  const unread = (ids) => new Set(ids.filter((id) => id !== read));
  const collect = collector(
    { ...runtime, files, references, backlog, pace, unread, onDeleted: () => counted.push(1) },
    { graceMs: 1_000, shortGraceMs: 100 },
  );
  await collect.walk(signal);
  for (const forMs of [10, 0]) collect.hurry(forMs);
  t.is(backlog.progress.urgentUntilMs, 10);
  here.add(later);
  await sleep(11).then(() => collect.walk(signal));
  listeners[0](putAgain);
  for (const [ms, ...gone] of [[88], [1, plain], [899], [1, read], [11, later]]) {
    const before = new Set(here);
    await sleep(ms).then(() => collect.sweep(signal));
    t.deepEqual([...before.difference(here)], gone);
  }
  for (const [code, outcome] of [
    ['QUORUM_MISSED', undefined],
    ['INTERNAL', 'INTERNAL'],
  ]) {
    references.any = () => fail(code);
    t.is(await outcomeOf(() => collect.walk(signal)), outcome);
  }
  t.deepEqual([backlog.bytes(), counted.length], [1, 3]);
});

test('collection: a command starts all searches, and pressure those that have rested', async (t) => {
  const [loops, poked, hosts] = [{}, [], []];
  let walkMs = 1;
  const collection = openCollection(
    {
      ...runtime,
      runtime,
      pace,
      rpc: { handle() {} },
      members: { list: () => hosts },
      keyValue: memoryKeyValue(),
    },
    {
      name: 'chunk',
      ring: {},
      files: { onPut() {}, list: () => [idOf(1)] },
      references: { any: () => sleep(walkMs).then(() => true) },
    },
    {},
  );
  collection.start((name, periodMs, firstAfterMs, run) => {
    loops[name] = { times: [periodMs, firstAfterMs], run: () => run(signal) };
    return { poke: () => poked.push(name) };
  });
  t.deepEqual(
    ['collect', 'orphans settled', 'sweep'].flatMap((name) => loops[name].times),
    [hourMs, minuteMs, minuteMs, limits.claimAgeMs, 10_000, 10_000],
  );
  const pokedAfter = (ms) =>
    sleep(ms)
      .then(loops.sweep.run)
      .then(() => poked.splice(0));
  const searches = ['collect', 'spare references', 'orphans'];
  hosts.push({ state: 'alive', card: { capacityBytes: 1 }, vitals: { storageFreeBytes: 0 } });
  t.deepEqual([await pokedAfter(limits.shortGraceMs - 1), await pokedAfter(1)], [[], searches]);
  for (const [tookMs, periodMs, restMs] of [
    [10, hourMs, 2 * minuteMs],
    [hourMs, 4 * hourMs, 20 * hourMs],
  ]) {
    walkMs = tookMs;
    t.deepEqual(await Promise.all([loops.collect.run(), pokedAfter(1)]), [periodMs, searches.slice(1)]);
    t.deepEqual([await pokedAfter(restMs - 1), await pokedAfter(1)], [searches.slice(1), searches]);
  }
  hosts.pop();
  t.deepEqual([await pokedAfter(1), collection.isOrdered()], [[], false]);
  collection.run();
  t.deepEqual(
    [poked, collection.isOrdered(), await loops.collect.run()],
    [['sweep', ...searches], true, 4 * hourMs],
  );
  t.true(await sleep(limits.urgentForMs - 1).then(collection.isOrdered));
  t.false(await sleep(1).then(collection.isOrdered));
  await loops.collect.run();
  t.false(collection.isOrdered());
});

test('debts: a release stops at its first failure, and is then repeated whole, whatever was claimed', async (t) => {
  const [ids, tried] = [range(40).map(idOf), []];
  const failing = new Set(ids);
  const references = {
    remove: async ([id]) => tried.push(id) && failing.has(id) && sleep(1).then(() => fail('QUORUM_MISSED')),
  };
  const debts = openDebts({ ...runtime, store: memoryKeyValue(), references });
  const settle = () =>
    debts
      .settle(signal)
      .then(() => sleep(10))
      .then(() => [tried.splice(0).length, debts.waiting]);
  const nobody = { users: 0, forMs: 0 };
  await debts.add('user', ids);
  await debts.claim('user', { of: 'object' });
  t.deepEqual(await settle(), [0, nobody]);
  await t.throwsAsync(debts.pay('user'), { code: 'QUORUM_MISSED' });
  debts.hold('user');
  t.deepEqual(await settle(), [limits.referencesInFlightMax, nobody]);
  debts.letGo('user');
  failing.delete(ids.at(-1));
  t.deepEqual(await settle(), [40, { users: 1, forMs: 10 }]);
  await debts.settle(AbortSignal.abort());
  t.deepEqual(await settle(), [39, { users: 1, forMs: 22 }]);
  failing.clear();
  t.deepEqual(await settle(), [39, nobody]);
  await debts.add('user', ids, { of: 'object' });
  t.deepEqual(await settle(), [0, nobody]);
});

test("debts: an earlier life's are judged as of an age ago, and not while deletion is held or nobody can judge", async (t) => {
  for (const [clock, of, agesMs, users] of [
    [runtime.clock, 'object', [100], 0],
    [heldClock, 'object', [], 0],
    [runtime.clock, 'unheard of', [], 1],
  ]) {
    const asked = [];
    const judges = new Map([
      ['object', (_claim, _user, endedMs) => asked.push(clock.wallMs() - endedMs) > 0],
    ]);
    const parts = { ...runtime, clock, store: memoryKeyValue(), judges };
    await openDebts(parts).add('user', [idOf(1)], { of });
    const debts = await sleep(1).then(() => openDebts(parts, { claimAgeMs: 100 }));
    await sleep(100).then(() => debts.settle(signal));
    t.deepEqual([asked, debts.waiting.users], [agesMs, users]);
  }
});

test('orphans: a reference goes after two ages, if its maker has finished and the judge says no', async (t) => {
  for (const [by, steps, { verdicts = [false], clock = runtime.clock, isBack } = {}] of [
    ['self', 'judged removed'],
    ['off', 'judged removed'],
    ['off', '', { isBack: true }],
    ['finished', 'judged judged removed', { verdicts: [undefined, false] }],
    ['finished', 'judged', { verdicts: [true] }],
    ['finished', '', { clock: heldClock }],
    ...['busy', 'silent', 'down', undefined].map((maker) => [maker, '']),
  ]) {
    const [seen, costs, off] = [[], [], new Set(['off'])];
    const judge = (_claim, _user, endedMs) =>
      endedMs === clock.wallMs() - 50 ? seen.push('judged') && verdicts.shift() : undefined;
    const { walk, settle, hurry } = orphans(
      {
        ...runtime,
        clock,
        self: 'self',
        members: { isReachable: (host) => !['down', 'off', 'self'].includes(host) },
        references: {
          led: () => ['id'],
          of: () => [['user', { claim: { of: 'object' }, by }]],
          remove: () => seen.push('removed'),
        },
        judges: new Map([['object', judge]]),
        uploads: new Set(),
        ask: async (host) => (host === 'silent' ? fail('TIMEOUT') : { underWay: [host === 'busy'] }),
        isOff: (host) => off.has(host),
        throttle: { take: (cost) => costs.push(cost) },
      },
      { ageMs: 50 },
    );
    await walk(signal).then(hurry);
    await sleep(99);
    for (const step of [walk, walk, settle]) await step(signal);
    await sleep(1);
    for (const step of [walk, settle]) await step(AbortSignal.abort());
    t.deepEqual([seen, costs], [[], [1, 1 / limits.urgentOrphansTimes, 1]]);
    if (isBack) off.clear();
    for (const _ of range(3)) await settle(signal);
    t.is(seen.join(' '), steps, String(by));
  }
});

test('release notices: owners hear of the last release, and one that is down only while few notices wait', async (t) => {
  for (const [isEnabled, count, expected] of [
    [true, 0, ['up free', 'down free']],
    [true, limits.noticesForAbsentMax, ['up free']],
    [false, 0, []],
  ]) {
    const told = [];
    await withReleaseNotices({
      references: { remove() {}, any: (id) => id === 'used' },
      notices: { count, add: (host, ids) => told.push(`${host} ${ids}`) },
      ring: { partitionOf() {}, owners: () => ['up', 'down'] },
      members: { isReachable: (host) => host === 'up' },
      isEnabled: () => isEnabled,
    }).remove(['used', 'free'], 'user');
    await sleep(1);
    t.deepEqual(told, expected);
  }
});

test('collector: the walk after a finished one begins at the first chunk again', async (t) => {
  const ids = range(limits.idsPerMessageMax + 1).map(idOf);
  const backlog = openBacklog({ ...runtime, store: memoryKeyValue(), bytesOf: () => 1 });
  const files = { list: (after = '') => ids.filter((id) => id > after), onPut() {} };
  const used = new Set(ids);
  const references = { any: async (id) => used.has(id) };
  const collect = collector({ ...runtime, files, references, backlog, pace }, {});
  await collect.walk(signal);
  used.delete(ids[0]);
  await collect.walk(signal);
  t.like(backlog.get(ids[0]), { id: ids[0] });
});
