/** What a host fetches for a new layout, and when it may drop what it owns no more. */
import test from 'ava';
import { dropStrays } from '../../agent/chunk/gc/stray.ts';
import { compareRetryMs, idsPerMessageMax, repairEveryMs, strayVerifyMax } from '../../agent/chunk/limits.ts';
import { compareWith, sharedPartitions } from '../../agent/chunk/repair/compare.ts';
import { forecast } from '../../agent/chunk/repair/forecast.ts';
import { chunkRescue } from '../../agent/chunk/repair/rescue.ts';
import { queueRetired } from '../../agent/chunk/repair/retire.ts';
import { chunkSyncer } from '../../agent/chunk/repair/sync.ts';
import { dropSurplus } from '../../agent/chunk/stripe/drop-surplus.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fail, range, runtime, signal, sleep, timed } from './virtual-runtime.ts';

useVirtualTime(test);

const files = { removalsDone() {} };

/** As host `a` sees it. Each partition lists its owners in version 1, 2 and so on. An id is its partition's number. */
const ringOf = (...partitions) => ({
  self: 'a',
  newest: 2,
  partitionCount: partitions.length,
  partitionOf: Number,
  ownerSets: (partition) =>
    partitions[partition]
      .split(' ')
      .map((owners, at) => ({ layoutVersion: at + 1, owners: [...owners], quorum: 2 })),
});

test('sync: it ends when enough owners of each older version have answered to meet every quorum', async (t) => {
  for (const [partitions, silent, rounds, asked] of [
    [['bcd abe', 'bfg bfg', 'abc abc'], 'b', 1, 'b0,2 c0,2 d0'],
    [['bcd abe'], 'bc', 2, 'b0 c0 d0'],
    [['bc de ab'], 'de', 2, 'b0 c0 d0 e0'],
  ]) {
    const [calls, down, newest] = [[], new Set(silent), partitions[0].split(' ').length];
    const compare = async (host, wanted) => calls.push(host + wanted) && down.delete(host) && fail('TIMEOUT');
    const { sync } = chunkSyncer({ runtime, ring: { ...ringOf(...partitions), newest }, files, compare });
    t.deepEqual(await timed(() => sync(newest, signal)), [undefined, (rounds - 1) * repairEveryMs]);
    t.is(calls.join(' '), Array(rounds).fill(asked).join(' '));
    await t.throwsAsync(sync(newest + 1, signal), { code: 'BAD_REQUEST' });
  }
});

test('sync: it compares only when the strays that were being removed are gone', async (t) => {
  const steps = [];
  const { sync } = chunkSyncer({
    runtime,
    ring: ringOf('bc ab'),
    files: { removalsDone: () => sleep(10).then(() => steps.push('removed')) },
    compare: (host) => steps.push(host),
  });
  await sync(2, signal);
  t.deepEqual(steps, ['removed', 'b', 'c']);
});

test('sync: it fills its own gaps in pages, counts down, and queues what is lost instead of waiting for it', async (t) => {
  const [pages, left, queued] = [[], [], []];
  const syncer = chunkSyncer({
    runtime,
    ring: ringOf('ab ba', 'ab bc'),
    files,
    compare() {},
    gaps: () => ['1', ...Array(idsPerMessageMax).fill('0'), '00', '0'],
    queue: { add: (...entry) => queued.push(entry) },
    repair: {
      mend(ids, _signal, settled) {
        pages.push(ids.length);
        left.push([syncer.bytesLeft(), syncer.progress()]);
        for (const _ of ids) settled(10);
        return new Map([['00', 'lost']]);
      },
    },
  });
  await syncer.sync(2, signal);
  t.deepEqual([pages, queued], [[idsPerMessageMax, 2], [[['00'], 'missing']]]);
  t.deepEqual(
    [...left, [syncer.bytesLeft(), syncer.progress()]],
    [
      [undefined, undefined],
      [20, { rows: 0, bytes: 20 }],
      [0, undefined],
    ],
  );
});

test('forecast: what is not listed yet is taken to lack as much as what is', (t) => {
  /** Eight ids from one quarter of a list to the next. */
  const quarter = (from) =>
    range(8).map((index) => (4 * (index < 7 ? from : from + 1)).toString(16).padEnd(64, '0'));
  const estimate = forecast(range(4096));
  t.is(estimate.bytesLeft(), 0);
  estimate.begin(range(2048));
  estimate.listed(quarter(1));
  for (const bytes of [5, 15]) estimate.fetched(bytes);
  // One of 16 quarters was fetched before a restart.
  t.is(estimate.bytesLeft(), (15 * 8 - 2) * 10);
  estimate.listed(quarter(0));
  t.is(estimate.bytesLeft(), (15 * 4 - 2) * 10);
  estimate.end();
  estimate.begin(range(4096));
  t.is(estimate.bytesLeft(), Math.round(((15 * 16) / 7 - 2) * 10));
  estimate.end();
  t.is(estimate.bytesLeft(), (16 - 2) * 10);
});

test('rescue: former owners that are up are asked once a period, sooner after a failure and later if it was slow', async (t) => {
  const [calls, stop] = [[], new AbortController()];
  const compare = async (host, partitions) =>
    calls.push(host + partitions) && { c: () => fail('TIMEOUT'), e: () => sleep(2_000) }[host]?.();
  const ring = ringOf('abc afg', 'bde abf hij', 'akl klm akl');
  const rescue = chunkRescue(
    { runtime, ring, members: { isReachable: (host) => host !== 'd' }, compare },
    { everyMs: 1.5 * compareRetryMs },
  );
  const ended = t.throwsAsync(rescue(2, stop.signal));
  await sleep(5_000);
  for (const expected of ['b0,1 c0 e1', 'c0', 'b0,1 c0', 'c0 e1']) {
    t.is(calls.splice(0).join(' '), expected);
    await sleep(compareRetryMs);
  }
  stop.abort(new Error('settled'));
  await ended;
  t.deepEqual(Object.fromEntries(sharedPartitions(ring)), { b: [0], c: [0], k: [2], l: [2] });
});

test('comparison: digests and lists come in pages, and only what is absent here is reported', async (t) => {
  const [asked, lacking] = [[], []];
  const answers = [
    { partitions: [] },
    { partitions: [7] },
    { ids: [...'wxy'], more: true },
    { ids: ['x'], more: true },
    { ids: [], more: true },
  ];
  const ask = (_host, _name, { digests, ...rest }) =>
    asked.push({ ...rest, ...(digests && { last: digests.at(-1) }) }) && answers.shift();
  const compare = compareWith({
    ask,
    digest: String,
    files: { has: (id) => id === 'x' },
    ring: { splits: 1 },
  });
  await compare('b', range(2048), (ids) => lacking.push(ids), signal);
  t.deepEqual(lacking, [['w', 'y']]);
  t.deepEqual(asked, [
    { last: [1023, '1023'], fresh: true, splits: 1 },
    { last: [2047, '2047'], fresh: false, splits: 1 },
    ...[null, 'y', 'x'].map((after) => ({ partitions: [7], after, splits: 1 })),
  ]);
});

test('a retired directory is queued for repair in pages', async (t) => {
  const pages = [];
  await queueRetired(
    { list: (_after, which) => range(which === 'retired' ? idsPerMessageMax + 1 : 0) },
    (ids) => pages.push(ids),
  );
  t.deepEqual(pages, [range(idsPerMessageMax), [idsPerMessageMax]]);
});

for (const [what, drop] of Object.entries({ copy: dropStrays, fragment: dropSurplus }))
  test(`a stray ${what} goes only if all owners have it, it was verified, and this host has not become an owner`, async (t) => {
    const good = range(idsPerMessageMax + 1).map(String);
    const kept = ['lacking', 'rotten', 'silent', 'regained', 'ownerless', 'own'];
    const [here, told, longest] = [new Set([...kept, ...good]), [], { verified: 0, any: 0 }];
    const special = { silent: 'bd', ownerless: '', own: 'ab' };
    const owners = (id) => [...(special[id] ?? 'bc')];
    const files = {
      list: () => [...here],
      remove: (name, allowed) => allowed() && here.delete(name.split('.')[0]),
    };
    const ask = async (host, _name, { ids, verified }) => {
      if (host === 'd') return fail('TIMEOUT');
      longest.any = Math.max(longest.any, ids.length);
      if (verified) [special.regained, longest.verified] = ['ab', Math.max(longest.verified, ids.length)];
      return { have: ids.map((id) => (host === 'c' ? id !== 'lacking' : id !== 'rotten' || !verified)) };
    };
    const parts = {
      ask,
      files,
      fragments: files,
      log: runtime.log,
      ring: { self: 'a', partitionCount: 1, splits: 0, partitionOf: (id) => id, owners, holders: owners },
      census: { surplus: () => files.list().map((stripe) => ({ stripe, index: 0 })) },
      tells: { add: (host, ids) => told.push(`${host} ${ids}`) },
    };
    t.deepEqual(await drop(parts, signal), { dropped: good.length, kept: what === 'copy' ? 3 : 4 });
    t.deepEqual([[...here], told.sort()], [kept, ['b rotten', 'c lacking']]);
    t.deepEqual([longest.verified, longest.any <= idsPerMessageMax], [strayVerifyMax, true]);
    await t.throwsAsync(drop(parts, AbortSignal.abort(new Error('stopped'))), { message: 'stopped' });
  });
