/** What an owner answers to each operation, and who may ask for it. */
import test from 'ava';
import * as limits from '../../agent/table/limits.ts';
import { readLives } from '../../agent/table/owner/life-notes.ts';
import { performer } from '../../agent/table/performer.ts';
import { serveTables } from '../../agent/table/serve.ts';
import { afterPrefix } from '../../agent/table/storage/keys.ts';
import { headOf, joinBody } from '../../agent/table/storage/row-body.ts';
import { strayPage } from '../../agent/table/strays/stray-rows.ts';
import { a, b, ballot, c, failing, many, openOwners, register, written } from './owner-rig.ts';

const row = { table: 't', partitionKey: 'p', sortKey: 'k' };
const codeOf = (work) =>
  Promise.try(work).then(
    () => 'done',
    ({ code }) => code,
  );
const push = (own, state, partition = 0) => own.push({ partition, rows: [{ ...row, state }] });

test('a stamp may be an hour ahead of the clock or the cutoff, and that of a repair much more', async (t) => {
  const [{ own, events, raise }] = openOwners();
  const put = (wallMs, repair = false) => own.put({ ...row, ...written(wallMs), repair });
  const lastMs = 100 + limits.stampAheadMsMax;
  await t.throwsAsync(put(lastMs + 1), { code: 'BAD_REQUEST' });
  t.deepEqual([await put(lastMs), await put(lastMs)], [{ kind: 'held' }, { kind: 'held' }]);
  await raise(105).then(() => put(lastMs + 5));
  await put(9 * lastMs, true);
  t.deepEqual(await put(8 * lastMs), { kind: 'newer', stamp: written(9 * lastMs).stamp });
  t.deepEqual(events, [limits.stampAheadMsMax + 1]);
  t.deepEqual(await push(own, written(100 + limits.copyAheadMsMax)), { refused: [] });
});

test('the wrong kind, partition, size or body is refused, and changes nothing', async (t) => {
  const [{ own, write, read }] = openOwners();
  await write({ k: written(1), r: register(1) });
  const bodiless = written(2, headOf(joinBody(Buffer.of(1), Buffer.of(2))));
  const huge = { ...register(2).accepted, value: Buffer.alloc(limits.valueBytesMax + 1) };
  for (const call of [
    () => own.get({ ...row, sortKey: 'r' }),
    () => own.put({ ...row, ...written(2), sortKey: 'r' }),
    () => own.put({ ...row, ...bodiless }),
    () => own.put({ ...row, ...written(2), along: [{ ...row, state: written(2) }] }),
    () => own.register({ ...row, request: { kind: 'prepare', ballot: ballot(1) } }, a),
    () => own.recall({ partition: 0, life: 1, ballot: ballot(9) }, b),
    () => own.collect({ partition: 0, fence: { clears: ballot(9) } }, b),
    () => own.roots({ partitions: [0], digests: Buffer.alloc(15) }),
    () => push(own, register(2)),
    () => push(own, bodiless),
    () => push(own, written(2), 1),
    () => push(own, written(101 + limits.copyAheadMsMax)),
    ...['', 'a\0', 'x'.repeat(65)].map((table) => () => own.get({ ...row, table })),
  ])
    t.is(await codeOf(call), 'BAD_REQUEST', String(call));
  t.is(
    await codeOf(() => own.register({ ...row, request: { kind: 'accept', accepted: huge } }, a)),
    'TOO_LARGE',
  );
  t.is(await codeOf(() => push(own, { ...register(2), accepted: huge })), 'TOO_LARGE');
  t.like([read('k'), read('r')], [{ stamp: { wallMs: 1 } }, { promised: ballot(1) }]);
  t.deepEqual(own.get({ ...row, table: 'x'.repeat(64) }), { wallMs: 100, row: null });
});

test('an owner that recovers its disk takes only copies, and writes that depend on no fence', async (t) => {
  const [world] = openOwners();
  world.checkWhole = failing('BUSY');
  const ask = { ...row, ...written(1), partition: 0, partitions: [0], digests: Buffer.alloc(16), rows: [] };
  for (const [name, handle] of Object.entries(world.own))
    t.is(await codeOf(() => handle({ ...ask, expects: 'open' })), name === 'push' ? 'done' : 'BUSY', name);
  t.deepEqual(await world.own.put(ask), { kind: 'held' });
});

test('a recall needs a ballot above every promise, and can be repeated', async (t) => {
  const [{ own, write, keyValue }] = openOwners();
  await write({ k: register(1, 5) });
  const recall = async (round, life) =>
    (await own.recall({ partition: 0, life, ballot: ballot(round) }, a)).promised?.round;
  t.deepEqual([await recall(5, 1), readLives(keyValue)], [5, {}]);
  const answers = [
    await recall(6, 2),
    await recall(6, 2),
    await recall(6, 3),
    await recall(4, 2),
    await recall(7, 1),
  ];
  t.deepEqual([answers, readLives(keyValue)], [[undefined, undefined, 6, 6, undefined], { [a]: 2 }]);
});

test('a fence in doubt is reported, and holds off copies and new owners until its round is decided', async (t) => {
  const [{ own, known, events, read, cutoffs, keyValue }] = openOwners();
  const grows = [{ table: 't/fence', partitionKey: 'p\0x' }];
  const collect = (state, upTo?) =>
    own.collect({ partition: 0, state, fence: upTo ? { layout: 1, upTo, grows } : null }, b);
  t.like(
    [await collect({ epoch: 1 }, 101), await collect({ epoch: 1 }, 100)],
    [{ stands: false }, { stands: true }],
  );
  t.deepEqual(
    [own.get(row), cutoffs.isInDoubt(keyValue, 0)],
    [{ wallMs: 100, row: null, closed: 100 }, false],
  );
  known.set([{ version: 2, hosts: [a, c] }]);
  const asked = { partition: 0, partitions: [0], digests: Buffer.alloc(16) };
  for (const call of [() => push(own, written(5)), () => own.cutoff(asked, c), () => own.roots(asked, c)])
    t.is(await codeOf(call), 'BUSY');
  t.deepEqual(await collect({ epoch: 2, decided: 1, cutoff: 100 }), { wallMs: 100, stands: true });
  await push(own, written(5));
  t.deepEqual([events, read('k')], [['doubted', 'doubted', 'doubted', 'collected'], undefined]);
  t.deepEqual(
    ['p', 'p\0x', 'p\0y'].map((partitionKey) => own.get({ ...row, partitionKey }).cutoff),
    [100, 100, undefined],
  );
});

test('during an adoption, old rows come only from the source or into a new child range', async (t) => {
  const [{ cutoffs, keyValue, findPlace, raise }] = openOwners();
  const judge = (how, key = 'p') =>
    [10, 20, 21].map((wallMs) => cutoffs.judge(keyValue, findPlace('t', key), wallMs, how)).join();
  await raise(10);
  await cutoffs.whileAdopting(0, { upTo: 20, cleared: ballot(3) }, () => {
    t.deepEqual([judge('copy'), judge('put', 'p\0x')], Array(2).fill('gone,refused,taken'));
    t.deepEqual(
      [judge('adopted'), judge('moved'), judge('copy', 'p\0x')],
      Array(3).fill('taken,taken,taken'),
    );
    t.deepEqual(cutoffs.adopting(0), ballot(3));
  });
  t.deepEqual([judge('adopted'), cutoffs.adopting(0)], ['gone,taken,taken', null]);
});

test('large bodies end a page and a fetch early, and only live rows count towards a limit', async (t) => {
  const [{ own, write, keyValue }] = openOwners();
  await write(many(5, written(1, joinBody(Buffer.of(1), Buffer.alloc(limits.pageBytesMax / 4)))));
  const keys = strayPage(keyValue, 0).rows.map(({ keyDigest }) => keyDigest);
  t.like(
    [keys, own.fetch({ partition: 0, keys: [Buffer.alloc(16), ...keys] })],
    [{ length: 4 }, { taken: 2, rows: { length: 1 } }],
  );
  await write({ '-': written(1, null), '.': register(0, 1) });
  const list = (more) =>
    own
      .range({ ...row, from: Buffer.of(), limit: 9, ...more })
      .rows.map(({ sortKey }) => sortKey)
      .join('');
  t.deepEqual([{ values: true }, { values: true, withoutBodies: true }, { limit: 2 }].map(list), [
    '-0123',
    '-01234',
    '-01',
  ]);
  t.deepEqual([Buffer.of(1, 255, 255), Buffer.of(255)].map(afterPrefix), [Uint8Array.of(2), undefined]);
});

test('reads are checked against dropped rows, and work on a partition against splits and strangers', async (t) => {
  const [world] = openOwners();
  const asks = [
    ...['get', 'range', 'tally', 'put'].map((name) => ({ do: name, ...row })),
    ...['read', 'prepare'].map((kind) => ({ do: 'register', ...row, request: { kind } })),
    ...['push', 'recall', 'collect', 'fetch', 'reconcile'].map((name) => ({
      do: name,
      partition: 0,
      with: [a, b],
    })),
    { do: 'roots', partitions: [0] },
  ];
  const healed = new Set();
  const parts = {
    ...world,
    checkRead() {},
    repair: { watch() {} },
    heal: { heal: (...pair) => healed.add(`${pair}`) },
  };
  const refused = async (more, from = b, aborted = false) => {
    const codes = await Promise.all(
      asks.map((ask) => codeOf(() => performer({ ...parts, ...more }, { aborted })(ask, from))),
    );
    return asks.flatMap((ask, at) => (codes[at] === 'BUSY' ? (ask.request?.kind ?? ask.do) : []));
  };
  t.deepEqual(await refused({ checkRead: failing('BUSY') }), ['get', 'range', 'tally', 'read']);
  t.deepEqual(await refused({ checkReady: failing('BUSY') }), [
    'push',
    'recall',
    'collect',
    'fetch',
    'reconcile',
    'roots',
  ]);
  t.deepEqual(await refused({}, 'stranger'), ['push', 'recall', 'collect']);
  t.deepEqual([(await refused({}, b, true)).length, [...healed]], [asks.length, [`${b},0`]]);
});

test('reads that no longer fit into an answer are to be asked again', async (t) => {
  const [{ ring, log }] = openOwners();
  const rpc = { handle: (_method, serve) => Object.assign(rpc, { serve }) };
  const page = {
    rows: [Buffer.alloc(limits.answerBytesMax / 4), 'x'.repeat(limits.answerBytesMax / 4), null],
  };
  serveTables(
    { rpc, ring, log },
    () => page,
    () => ({ [b]: 1 }),
  );
  const { answers, lives } = await rpc.serve(b, {
    layout: 1,
    operations: Array(3).fill({ do: 'cutoff', partition: 0 }),
  });
  t.deepEqual([answers.map(({ again }) => again), lives], [[undefined, undefined, true], { [b]: 1 }]);
});
