import test from 'ava';
import { offerBytesMin } from '../../agent/chunk/limits.ts';
import { putChunk } from '../../agent/chunk/replica/put-chunk.ts';

/** What happens to the owners a, b and c when `self` puts a chunk. */
const put = async ({ self = 'other', reachable = 'abc', length = 1, diskClass }) => {
  const calls = { have: '', sent: '', missed: '' };
  const note = (call, host) => {
    if (call in calls) calls[call] += host;
    return { have: [false], kept: [true] };
  };
  const owners = [...'abc'];
  await putChunk({
    runtime: { clock: { monotonicMs: () => 0 }, timers: { after: () => () => {} } },
    ring: { self, partitionOf: () => 0, owners: () => owners, ownerSets: () => [{ owners, quorum: 2 }] },
    members: { isReachable: (host) => reachable.includes(host) },
    files: { put: async () => note('sent', self), keep: async () => true },
    transfer: { send: async (host) => note('sent', host) },
    ask: async (host, call) => note(call, host),
    missed: (host) => note('missed', host),
  })(
    'id',
    new Uint8Array(length),
    new AbortController().signal,
    Promise.resolve(),
    () => {},
    false,
    diskClass,
  );
  return calls;
};

test('put chunk: an unreachable owner is tried only if the quorum needs it', async (t) => {
  t.like(await put({ reachable: 'ab' }), { sent: 'ab', missed: 'c' });
  t.like(await put({ reachable: 'a' }), { sent: 'abc', missed: '' });
});

test('put chunk: this host stores its copy whatever membership says of it', async (t) => {
  t.like(await put({ self: 'a', reachable: 'bc' }), { sent: 'abc', missed: '' });
});

test('put chunk: owners are asked whether they have it only if it is long and may lie on any disk', async (t) => {
  t.is((await put({ length: offerBytesMin })).have, 'abc');
  t.is((await put({ length: offerBytesMin - 1 })).have, '');
  t.is((await put({ length: offerBytesMin, diskClass: 'ssd' })).have, '');
});
