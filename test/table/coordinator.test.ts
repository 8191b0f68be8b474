/** How a host asks owners: in which messages, for how long, and what it does when they refuse or differ. */
import test from 'ava';
import { ballotSource } from '../../agent/register/ballot.ts';
import { changeRegister } from '../../agent/register/change.ts';
import * as limits from '../../agent/table/limits.ts';
import { outbox } from '../../agent/table/quorum/outbox.ts';
import { poller } from '../../agent/table/quorum/poll.ts';
import { slowness } from '../../agent/table/quorum/slowness.ts';
import { withView } from '../../agent/table/quorum/view.ts';
import { impatientAsk } from '../../agent/table/registers/impatient-ask.ts';
import { digestRanges } from '../../agent/table/rows/range-walk.ts';
import { askHeld } from '../../agent/table/rows/read-row.ts';
import { digestGroup, tallyGroup } from '../../agent/table/rows/tally.ts';
import { openWatch } from '../../agent/table/rows/watch.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { majority } from '../register/make.ts';
import { a, b, ballot, c, failing, openOwners, written } from './owner-rig.ts';

useVirtualTime(test);

const view = { layout: 1, sets: [{ owners: [a, b, c], quorum: 2 }] };
const never = () => new Promise(() => {});
/** The result or the error's code, and how long it took. */
const timed = async (work) => {
  const startMs = steadyClock.monotonicMs();
  return [await work.catch(({ code }) => code), steadyClock.monotonicMs() - startMs];
};
const outboxOf = (request, clock = steadyClock) =>
  outbox({ rpc: { request: async (_to, _method, body) => request(body.operations) }, clock });

test('reads, writes and long operations travel apart, and a message has bounded size', async (t) => {
  const sizesOf = async (...operations) => {
    const sizes = [];
    const { ask } = outboxOf(({ length }) => sizes.push(length));
    await Promise.allSettled(operations.map((operation) => ask(b, 1, operation)));
    return sizes;
  };
  const named = (names) => names.split(' ').map((name) => ({ do: name }));
  const value = Buffer.alloc(limits.batchBytesMax / 2 - 512);
  const [read, prepare, accept] = ['read', 'prepare', 'accept'].map((kind) => ({
    do: 'register',
    request: { kind, accepted: { value } },
  }));
  t.deepEqual(
    await sizesOf(read, prepare, ...named('get change reconcile put collect push put')),
    [1, 1, 2, 4, 1],
  );
  for (const large of [accept, { do: 'put', value }]) t.deepEqual(await sizesOf(large, large, large), [2, 1]);
  t.deepEqual(await sizesOf(...Array(limits.batchOperationsMax + 1).fill(read)), [
    limits.batchOperationsMax,
    1,
  ]);
});

test('each answer of a message is judged by itself, and one that did not fit is asked for again', async (t) => {
  const value = { cutoff: 1 };
  const errors = ['DISK_FULL', 'OF_A_LATER_RELEASE'].map((code) => ({ error: { code, message: 'no' } }));
  const messages = [
    [{ again: true }, ...errors, { value: 1 }, { value }],
    [{ value }],
    [{ value }, { value }],
  ];
  const { ask } = outboxOf(() => ({ answers: messages.shift() }));
  const cutoff = (counts) => ask(b, 1, { do: 'cutoff' }, () => counts).catch(({ code }) => code);
  t.deepEqual(await Promise.all([true, true, true, true, false].map(cutoff)), [
    value,
    'DISK_FULL',
    'INTERNAL',
    'INTERNAL',
    'BUSY',
  ]);
  t.is(await cutoff(true), 'INTERNAL');
});

test('only a late timeout is sent again, and only so often', async (t) => {
  for (const [code, lateMs, expected] of [
    ['TIMEOUT', 1, limits.sendsMax],
    ['TIMEOUT', 0, 1],
    ['UNREACHABLE', 1, 1],
  ]) {
    let sent = 0;
    const monotonicMs = () => sent * (limits.attemptTimeoutMs + limits.timeoutLateMs + lateMs);
    await t.throwsAsync(outboxOf(() => ++sent && failing(code)(), { monotonicMs }).ask(b, 1, { do: 'get' }), {
      code,
    });
    t.is(sent, expected);
  }
});

test('a host is as slow as its smoothed answers and failures, or as its oldest open question', (t) => {
  let nowMs = 100;
  const slow = slowness({ monotonicMs: () => nowMs });
  const questions = [a, a, a].map(slow.ask);
  const after = (ms, end, at) => {
    nowMs += ms;
    end(questions[at]);
    return [slow.of(a), slow.usualMs(a), slow.of(b), slow.usualMs(b)];
  };
  t.deepEqual(after(10, slow.answered, 0), [10, 10, 0, 10]);
  t.deepEqual(after(50, slow.answered, 2), [60, 20, 0, 20]);
  t.deepEqual(after(900, slow.failed, 1), [216, 20, 0, 20]);
});

test('a read of two layouts asks only the hosts that they need, and a decisive refusal is passed on', async (t) => {
  const poll = (sets, ask) =>
    poller(openOwners()[0]).poll({ sets, ask: async (host) => ask(host), order: 'nearest', action: String });
  const asked = [];
  await poll(
    [
      { owners: [a, b], quorum: 1 },
      { owners: [c], quorum: 1 },
    ],
    (host) => asked.push(host),
  );
  await steadyTimers.sleep(limits.hedgeMsMax);
  t.deepEqual(asked, [a, c]);
  for (const code of ['STALE_LAYOUT', 'RANGE_MOVED', 'CONFLICT', 'DISK_FULL'])
    await t.throwsAsync(poll(view.sets, failing(code)), { code });
  t.like(await t.throwsAsync(poll(view.sets, failing('BUSY')), { message: /2 of 3 replicas/ }), {
    details: { failed: [a, b] },
    cause: { code: 'BUSY' },
  });
  await t.throwsAsync(poll([], never), { code: 'QUORUM_MISSED' });
});

test('a stale layout is tried again three times, at once if a newer one is known', async (t) => {
  const [world] = openOwners();
  const refused = (before) =>
    timed(withView(world, { partition: 0 }, () => Promise.try(before).then(failing('STALE_LAYOUT'))));
  const learn = () => world.known.set([{ version: world.ring.newest + 1, hosts: [a] }]);
  for (const [before, ms] of [
    [() => {}, 3 * limits.layoutWaitMs],
    [learn, 0],
    [() => steadyTimers.after(5, learn), 15],
  ])
    t.deepEqual(await refused(before), ['STALE_LAYOUT', ms]);
  t.is(world.known.listeners.size, 0);
});

test('a slow owner is given up only after another has refused the same request', async (t) => {
  for (const [kind, expected] of Object.entries({
    conflict: ['TIMEOUT', limits.refusedPatienceMs],
    promise: ['late', 500],
  })) {
    const ask = impatientAsk(steadyTimers, async (to) =>
      to === a ? { kind } : steadyTimers.sleep(500).then(() => 'late'),
    );
    const request = { kind: 'prepare' };
    t.deepEqual(await timed(ask(a, request).then(() => ask(b, request))), expected);
  }
});

test('waits after conflicts double from one round to four, within fixed bounds', async (t) => {
  for (const [roundMs, ...expected] of [
    [0, 10, 20, 250],
    [100, 100, 200, 400],
    [600, 600, 1_000, 1_000],
  ]) {
    let [rounds, waits] = [1, []];
    const world = {
      ballots: ballotSource(a, Math.random),
      chance: { random: () => 1 },
      clock: { monotonicMs: () => rounds * roundMs },
      timers: { sleep: (ms) => waits.push(ms) },
      ask: async (_to, request) => ({ ...request, kind: 'conflict', promised: ballot(10 * rounds++) }),
    };
    await t.throwsAsync(changeRegister(world, { sets: () => [majority('a')] }), { code: 'CONTENDED' });
    t.deepEqual([waits[0], waits[1], ...waits.slice(15)], expected);
  }
});

test('a read ignores a row that another owner has collected, and goes by the earliest clock', async (t) => {
  const [world, other] = openOwners();
  await Promise.all([
    world.write({ gone: written(10), late: written(11), tie: written(12) }),
    other.write({ tie: written(12, Buffer.of(2)) }),
    other.raise(10),
  ]);
  other.clock.nowMs = 50;
  const read = (key) =>
    askHeld({ ...world, poller: poller(world) }, view, world.findPlace('t', 'p'), key, 'rows');
  t.like(await read('gone'), { nowMs: 50, closedMs: 10, newest: undefined, holders: new Set() });
  t.like([await read('late'), await read('tie')], [{ holders: new Set([a]) }, { holders: new Set([b]) }]);
});

test('a tally waits a bounded time for owners that differ, and they have no digest', async (t) => {
  const [world] = openOwners();
  const args = [{ ...world, poller: poller(world) }, view, world.findPlace('t', 'p')];
  t.is(await digestGroup(...args), '0'.repeat(32));
  await world.write({ k: written(1) });
  t.is(await digestGroup(...args), undefined);
  const [sums, faults] = [{ rows: 1, weight: 3 }, Array(3).fill(failing('PARTITION_SPLIT'))];
  for (const [reconcile, ...expected] of [
    [never, sums, limits.tallyPatienceMs],
    [() => faults.pop()?.(), sums, 3 * limits.splitPollMs],
    [failing('BUSY'), 'BUSY', 0],
    [failing('DISK_FULL'), { rows: 0, weight: 0 }, 0],
  ]) {
    world.own.reconcile = reconcile;
    t.deepEqual(await timed(tallyGroup(...args)), expected);
  }
});

test('up to four ranges have a digest, which changes with each of theirs', async (t) => {
  const digestOf = (digests) => {
    const router = {
      spans: () => [...digests].map((_, from) => ({ from })),
      at: (_key, { key }, work) => work({ partitionKey: key }, {}),
    };
    return digestRanges(router, 'p', ({ partitionKey }) => digests[partitionKey]);
  };
  t.deepEqual(await Promise.all(['a', 'abcde', ['a', undefined]].map(digestOf)), ['a', undefined, undefined]);
  t.is(new Set([undefined, ...(await Promise.all(['abcd', 'abcd', 'abcx', 'xbcd'].map(digestOf)))]).size, 4);
});

test('a host remembers for an hour that a group is watched, and tries no unwatched put meanwhile', async (t) => {
  const [{ clock, findPlace }] = openOwners();
  const watch = openWatch('t', { put() {} }, clock);
  const put = (key, work = () => {}) => watch.putUnwatched(findPlace('t', key), work);
  await t.throwsAsync(put('free', failing('TIMEOUT')), { code: 'TIMEOUT' });
  await t.throwsAsync(watch.read('free', failing('TIMEOUT')), { code: 'TIMEOUT' });
  await t.throwsAsync(watch.read('read', failing('CONFLICT')), { code: 'BUSY' });
  t.false(await put('refused', failing('CONFLICT')));
  const putAll = () => Promise.all(['free', 'read', 'refused', 'child\0x'].map((key) => put(key)));
  t.deepEqual(await putAll(), [true, false, false, false]);
  clock.nowMs += limits.watchedKeptMs;
  t.deepEqual(await putAll(), [true, true, true, false]);
  await t.throwsAsync(openWatch('t').putUnwatched(), { code: 'BAD_REQUEST' });
});
