import test from 'ava';
import { strangersAskedMax } from '../../agent/chunk/limits.ts';
import { getChunk } from '../../agent/chunk/replica/get-chunk.ts';
import { getStripe } from '../../agent/chunk/stripe/get-stripe.ts';
import { stripeIdOfHash } from '../../agent/chunk/stripe/name.ts';
import { type ErrorCode, hasCode, ShoalError } from '../../proto/error.ts';
import type { ChunkId, HostId } from '../../proto/ids.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const [self, owner, former] = ['self', 'owner', 'former'] as unknown as [HostId, HostId, HostId];

/** The owner lacks it: what comes of a read, or of a repair, by what a host says that owns it no more. */
const getWith = async (how: 'anywhere' | 'restore', answer: ErrorCode | Uint8Array): Promise<unknown> => {
  const get = getChunk({
    runtime: { clock: steadyClock, timers: steadyTimers },
    ring: { self, partitionOf: () => 0, owners: () => [self, owner] },
    members: {
      get: () => undefined,
      isReachable: () => true,
      list: () => [self, owner, former].map((hostId) => ({ hostId })),
    },
    files: { read: async () => undefined, put: async () => {}, directories: [] },
    transfer: {
      async get(host: HostId) {
        if (host === former && typeof answer !== 'string') return answer;
        throw new ShoalError(host === former ? (answer as ErrorCode) : 'NOT_FOUND', 'no');
      },
    },
    buffers: { give: () => {} },
    pace: { book: async () => {} },
    missing: () => {},
    bad: () => {},
  } as never);
  const id = 'ab'.repeat(32) as ChunkId;
  return get[how](id, new AbortController().signal).catch((thrown: unknown) => thrown);
};

test('get chunk: one that a former owner may have is lost only when that host has said no', async (t) => {
  const bytes = Uint8Array.of(1);
  t.is(await getWith('anywhere', bytes), bytes);
  t.true(hasCode(await getWith('anywhere', 'NOT_FOUND'), 'DAMAGED'));
  t.true(hasCode(await getWith('anywhere', 'DAMAGED'), 'DAMAGED'));
  t.true(hasCode(await getWith('anywhere', 'TIMEOUT'), 'UNREACHABLE'));
});

test('get chunk: a repair, for which a layout may wait, takes a copy from such a host and waits for none', async (t) => {
  t.is(await getWith('restore', Uint8Array.of(1)), 1);
  t.true(hasCode(await getWith('restore', 'TIMEOUT'), 'DAMAGED'));
});

test('get chunk: the search for a lost chunk asks a bounded number of hosts, and never this one', async (t) => {
  const asked = [];
  const others = Array.from({ length: 2 * strangersAskedMax }, (_, index) => ({ hostId: `host${index}` }));
  const get = getChunk({
    runtime: { clock: steadyClock, timers: steadyTimers },
    ring: { self, partitionOf: () => 0, owners: () => [owner] },
    members: { get() {}, isReachable: () => true, list: () => [{ hostId: self }, ...others] },
    files: { async read() {} },
    transfer: {
      async get(host) {
        asked.push(host);
        throw new ShoalError('NOT_FOUND', 'no');
      },
    },
    missing() {},
  });
  const id = 'ab'.repeat(32);
  get.hint(id, self);
  await t.throwsAsync(get.anywhere(id, new AbortController().signal), { code: 'DAMAGED' });
  t.deepEqual(asked, [owner, ...others.slice(0, strangersAskedMax).map(({ hostId }) => hostId)]);
});

/** Each other host fails with its code. */
const failingHosts = (codes) => ({
  runtime: { clock: steadyClock, timers: steadyTimers },
  ring: { self, partitionOf: () => 0, owners: () => [self, owner], holders: () => [owner], dueOf: () => [0] },
  members: { get() {}, isReachable: () => true, list: () => [{ hostId: owner }, { hostId: former }] },
  files: { async read() {} },
  fragments: { async read() {}, has: async () => false, directories: [] },
  transfer: { get: (host) => Promise.reject(new ShoalError(codes[host], 'no')) },
  pace: { async book() {} },
});
const { signal } = new AbortController();

test('get chunk: a host that sends a damaged copy is reported, and one that has none is not', async (t) => {
  const reported = [];
  const get = getChunk({
    ...failingHosts({ owner: 'DAMAGED', former: 'NOT_FOUND' }),
    bad: (host) => reported.push(host),
  });
  await t.throwsAsync(get.anywhere('ab'.repeat(32), signal), { code: 'DAMAGED' });
  t.deepEqual(reported, [owner]);
});

for (const [title, how, silent, code] of [
  ['a repair does not call it lost while an owner is silent', 'restore', owner, 'UNREACHABLE'],
  ['a read does not call it lost while a former owner is silent', 'anywhere', former, 'UNREACHABLE'],
  ['a repair waits for no former owner', 'restore', former, 'DAMAGED'],
])
  test(`get stripe: ${title}`, async (t) => {
    const get = getStripe(failingHosts({ owner: 'NOT_FOUND', former: 'NOT_FOUND', [silent]: 'TIMEOUT' }));
    await t.throwsAsync(get[how](stripeIdOfHash('ab'.repeat(32), { data: 2, parity: 1 }), signal), { code });
  });
