import test from 'ava';
import { strangersAskedMax } from '../../agent/chunk/limits.ts';
import { getChunk } from '../../agent/chunk/replica/get-chunk.ts';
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
