/** Whom a put or a read asks, in which order and for how long, when owners are slow or fail. */
import test from 'ava';
import {
  hedgeMsDefault as hedgeMs,
  lastOwnerExcusedMs,
  lastOwnerMs,
  offerBytesMin,
  partTimeoutMs,
} from '../../agent/chunk/limits.ts';
import { bufferPool } from '../../agent/chunk/pacing/buffer-pool.ts';
import { getChunk } from '../../agent/chunk/replica/get-chunk.ts';
import { putChunk } from '../../agent/chunk/replica/put-chunk.ts';
import { encodeFragments } from '../../agent/chunk/stripe/code.ts';
import { sealFragment } from '../../agent/chunk/stripe/fragment.ts';
import { getStripe } from '../../agent/chunk/stripe/get-stripe.ts';
import { stripeIdOf } from '../../agent/chunk/stripe/name.ts';
import { stripeRing } from '../../agent/chunk/stripe/place.ts';
import { openDirectChunks } from '../../agent/disk/link/direct-chunks.ts';
import { ShoalError } from '../../proto/error.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fail, runtime, signal, sleep, timed } from './virtual-runtime.ts';

useVirtualTime(test);

const [bytes, code] = [Buffer.from('chunk'), { data: 2, parity: 1 }];
const id = stripeIdOf(bytes, code);
const fragments = encodeFragments(bytes, code, [0, 1, 2]).map((part, index) =>
  sealFragment(id, { index, bytes: part, length: 5 }),
);
const slow = 5_000;

/**
 * This is host `a`. Each other answers after its milliseconds, or fails with its code. Those in capitals count as down.
 * `observe` gives a call's outcome, its time, and who was asked. `-` marks a cancelled request, and `!` a host that needs repair.
 */
const among = (answers, owners = Object.keys(answers)) => {
  const steps = [];
  const answer = async (host, stop) => {
    steps.push(host);
    if (typeof answers[host] === 'string') return fail(answers[host]);
    await sleep(answers[host], stop).catch((error) => steps.push(`-${host}`) && Promise.reject(error));
  };
  const needsRepair = (host) => steps.push(`!${host}`);
  const sets = () => (owners.length > 0 ? [{ owners, quorum: 2, gone: [] }] : []);
  const files = {
    async read() {},
    readPart: async () => false,
    has: async () => false,
    async put() {},
    keep: () => true,
  };
  const parts = {
    runtime,
    files,
    fragments: files,
    ring: {
      self: 'a',
      partitionCount: 1,
      partitionOf: () => 0,
      owners: () => owners,
      ownerSets: sets,
      wideOwners: sets,
    },
    members: { list: () => [], get() {}, isReachable: (host) => host >= 'a' },
    buffers: bufferPool(),
    pace: { book() {} },
    transfer: {
      get: (host, name, stop) => answer(host, stop).then(() => fragments[name.split('.')[1]] ?? bytes),
      getPart: (host, _id, _at, _into, stop) => answer(host, stop).then(() => true),
      send: (host, _id, _bytes, stop) => answer(host, stop),
    },
    ask: async () => ({ kept: [true] }),
    missing: () => needsRepair('a'),
    bad: needsRepair,
    missed: needsRepair,
  };
  const observe = async (work) => {
    const [outcome, ms] = await timed(work);
    await sleep(1);
    return [String(outcome ?? 'done'), ms, steps.splice(0).join(' ')];
  };
  const put = putChunk(parts);
  return {
    parts,
    answer,
    observe,
    copy: getChunk(parts),
    stripe: getStripe({ ...parts, ring: stripeRing(parts.ring) }),
    put: (stop = signal, ...more) =>
      observe(() => put(id, bytes, stop, Promise.resolve(), () => {}, ...more)),
  };
};

const abortAfter = (ms) => {
  const stop = new AbortController();
  runtime.timers.after(ms, () => stop.abort(new ShoalError('ABORTED', 'gave up')));
  return stop.signal;
};

test('read: the next owner is asked when one fails or is slow, and the next read begins with the fastest', async (t) => {
  for (const [kind, answers, ...reads] of [
    ['copy', { b: slow, c: 10 }, ['chunk', hedgeMs + 10, 'b c -b'], ['chunk', 10, 'c']],
    ['copy', { b: 10, c: 20 }, ['chunk', 10, 'b'], ['chunk', 20, 'c'], ['chunk', 10, 'b']],
    ['copy', { B: 10, c: 'DAMAGED', a: 0 }, ['chunk', 10, 'c !c B !a']],
    ['copy', { b: slow, c: 'NOT_FOUND' }, ['chunk', slow, 'b c']],
    ['copy', { b: 'STALE_LAYOUT' }, ['STALE_LAYOUT', 2_500, 'b b b b b b']],
    ['copy', {}, ['UNREACHABLE', 0, '']],
    ['stripe', { b: slow, c: 10, d: 10 }, ['chunk', hedgeMs + 10, 'b c d -b'], ['chunk', 10, 'c d']],
    ['stripe', { b: 12, c: 10, d: 8 }, ['chunk', 12, 'b c'], ['chunk', 10, 'd c'], ['chunk', 12, 'c b']],
    ['stripe', { B: 10, c: 'DAMAGED', d: 10 }, ['chunk', 10, 'c d !c B']],
    ['stripe', { a: 0, b: 10, c: 10 }, ['chunk', 10, 'b c !a']],
    ['stripe', { b: 'NOT_FOUND', c: 'TIMEOUT', d: 10 }, ['UNREACHABLE', 10, 'b c d']],
  ]) {
    const hosts = among(answers);
    for (const expected of reads)
      t.deepEqual(await hosts.observe(() => hosts[kind].anywhere(id, signal)), expected);
  }
});

test('read: a stripe is not lost while the disk with its local fragment does not answer', async (t) => {
  for (const [local, expected] of [
    ['BUSY', 'UNREACHABLE'],
    ['DAMAGED', 'DAMAGED'],
  ]) {
    const { parts, stripe } = among({ a: 0, b: 10, c: 'NOT_FOUND' });
    parts.fragments.read = () => fail(local);
    await t.throwsAsync(stripe.anywhere(id, signal), { code: expected });
  }
});

test('repair: it waits longer than a read before it asks another, and takes a hint', async (t) => {
  for (const [kind, owners, hint, expected] of [
    ['copy', 'abc', 'a', ['5', 4 * hedgeMs + 10, 'b c -b']],
    ['copy', 'aD', 'c', ['5', 10, 'c']],
    ['stripe', 'abD', 'c', [String(fragments[0].length), 10, 'c']],
    ['stripe', 'abc', 'D', ['5', 4 * hedgeMs + 10, 'b c D -b']],
  ]) {
    const hosts = among({ b: slow, c: 10, D: 10 }, [...owners]);
    hosts[kind].hint(id, hint);
    t.deepEqual(await hosts.observe(() => hosts[kind].restore(id, signal)), expected);
  }
});

test('a caller that gives up cancels its requests, and one that has given up sends none', async (t) => {
  for (const [kind, steps] of Object.entries({ copy: 'b -b', stripe: 'b c -b -c', put: 'b c d -b -c -d' })) {
    const hosts = among({ b: slow, c: slow, d: slow });
    const call = (stop) =>
      kind === 'put' ? hosts.put(stop) : hosts.observe(() => hosts[kind].anywhere(id, stop));
    t.deepEqual(await call(abortAfter(7)), ['ABORTED', 7, steps]);
    t.deepEqual((await call(AbortSignal.abort())).slice(1), [0, '']);
  }
});

test('read: a chunk is not called lost while the disk with its local copy does not answer', async (t) => {
  for (const [here, there, expected] of [
    ['BUSY', 'NOT_FOUND', 'BUSY'],
    ['BUSY', 'TIMEOUT', 'UNREACHABLE'],
  ]) {
    const { parts, copy } = among({ a: 0, b: there });
    parts.files.read = () => fail(here);
    await t.throwsAsync(copy.anywhere(id, signal), { code: expected });
  }
});

test('parts: an owner that has timed out is asked last from then on, and one that is down never', async (t) => {
  const { copy, observe } = among({ B: 1, c: 'NOT_FOUND', d: slow, e: 10 });
  const part = (stop) => observe(() => copy.part(id, 0, Buffer.alloc(1), stop));
  t.deepEqual(await part(abortAfter(7)), ['false', 7, 'c d -d']);
  t.deepEqual(await part(signal), ['true', partTimeoutMs + 10, 'c d -d e']);
  t.deepEqual(await part(signal), ['true', 10, 'c e']);
});

test('parts: a disk process asks the fastest owner, waits for the last, and takes no short answer', async (t) => {
  for (const [answers, length, ...reads] of [
    [{ a: 0, b: 10, c: 20 }, 5, ['true', 10, 'b'], ['true', 20, 'c'], ['true', 10, 'b']],
    [{ b: 500, c: 'NOT_FOUND' }, 5, ['true', 500, 'b c']],
    [{ b: 'NOT_FOUND', c: 10 }, 5, ['true', 10, 'b c'], ['true', 10, 'c']],
    [{ b: 10, c: 10 }, 6, ['false', 20, 'b c']],
  ]) {
    const { parts, answer, observe } = among(answers);
    const links = {
      handle() {},
      view: () => ({ ownersOf: parts.ring.owners }),
      request: ({ host }) => answer(host).then(() => ({ bytes })),
    };
    const { readRemote } = openDirectChunks(runtime, { self: 'a', links });
    for (const expected of reads)
      t.deepEqual(await observe(() => readRemote(id, 0, Buffer.alloc(length))), expected);
  }
});

test('put: it ends with the quorum, repeats what may pass, and tells those who missed it', async (t) => {
  for (const [answers, ...expected] of [
    [{ a: 0, b: 10, c: slow }, 'done', 10, 'b c'],
    [{ a: 0, b: 10, C: 1 }, 'done', 10, 'b !C'],
    [{ a: 0, b: 'UNREACHABLE', C: 10 }, 'done', 10, 'b b C !b'],
    [{ a: 0, B: 'UNREACHABLE' }, 'QUORUM_MISSED', 0, 'B'],
    [{ a: 0, b: 'STALE_LAYOUT' }, 'QUORUM_MISSED', 2_500, 'b b b b b b'],
    [{ b: 'DISK_FULL', c: 'DISK_FULL', d: slow }, 'DISK_FULL', 0, 'b c d -d'],
  ])
    t.deepEqual(await among(answers).put(), expected);
});

test('put: a missed quorum says how many have the chunk, and whether an owner is full', async (t) => {
  for (const [answers, details] of [
    [{}, { got: 0, need: 1 }],
    [
      { a: 0, b: 'STALE_LAYOUT' },
      { got: 1, need: 2 },
    ],
    [
      { a: 0, b: 'STALE_LAYOUT', c: 'DISK_FULL' },
      { got: 1, need: 2, hasFullOwner: true },
    ],
  ]) {
    const put = putChunk(among(answers).parts)(id, bytes, signal, Promise.resolve(), () => {});
    t.deepEqual((await t.throwsAsync(put, { code: 'QUORUM_MISSED' })).details, details);
  }
});

test('put: an owner that was too slow for a pack is excused for a while, and no other is', async (t) => {
  const { put } = among({ a: 0, b: 10, c: 20, d: slow, e: 'TIMEOUT' });
  for (const [afterMs, tookMs] of [
    [1, 10 + lastOwnerMs],
    [lastOwnerExcusedMs - 100, 20],
    [100, 10 + lastOwnerMs],
  ])
    t.is((await sleep(afterMs).then(() => put(signal, true)))[1], tookMs);
});

test('put: an owner gets the bytes if it fails to answer an offer, and again if its share has changed', async (t) => {
  const { parts, observe } = among({ b: 10, c: 20 });
  const shares = { b: 'first', c: 'second' };
  const put = putChunk({ ...parts, ask: () => fail('TIMEOUT'), shareOf: (_id, host) => shares[host] });
  runtime.timers.after(5, () => Object.assign(shares, { c: 'third' }));
  t.deepEqual(
    await observe(() => put(id, Buffer.alloc(offerBytesMin), signal, Promise.resolve(), () => {})),
    ['done', 30, 'b c c'],
  );
});
