import test from 'ava';
import { tells } from '../../agent/chunk/replica/tell.ts';
import type { Members } from '../../agent/membership/port.ts';
import type { Ring } from '../../agent/ring/port.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import type { ChunkId, HostId } from '../../proto/ids.ts';

const host = `12D3Koo${'B'.repeat(45)}` as HostId;
const idOf = (index: number): ChunkId => index.toString(16).padStart(64, '0') as ChunkId;

test('notices: what waits is counted right while many come and go at once', async (t) => {
  const store = memoryKeyValue();
  const ring = { partitionOf: () => 0, owners: () => [host] } as unknown as Ring;
  const members = { isReachable: () => true } as unknown as Members;
  const open = () => tells({ store, ring, members, ask: async () => ({ queued: 0 }) as never });
  const notices = open();
  const ids = Array.from({ length: 50 }, (_, index) => idOf(index));
  await Promise.all(ids.map((id) => notices.add(host, [id])));
  t.is(notices.count, ids.length);
  await Promise.all([notices.deliver(new AbortController().signal), notices.add(host, [idOf(99)])]);
  await notices.deliver(new AbortController().signal);
  t.is(notices.count, 0);
  t.is(open().count, 0, 'as on disk');
});

test('notices: each host is told only of the chunks that it missed', async (t) => {
  const other = host.replaceAll('B', 'C');
  const told = [];
  const notices = tells({
    store: memoryKeyValue(),
    ring: { partitionOf: () => 0, owners: () => [host, other] },
    members: { isReachable: () => true },
    ask: async (to, _call, { ids }) => told.push([to, ...ids]),
  });
  await notices.add(host, [idOf(1)]);
  await notices.add(other, [idOf(2)]);
  await notices.deliver(new AbortController().signal);
  t.deepEqual(told, [
    [host, idOf(1)],
    [other, idOf(2)],
  ]);
});

test('notices: one that did not arrive is sent again', async (t) => {
  let calls = 0;
  const notices = tells({
    store: memoryKeyValue(),
    ring: { partitionOf: () => 0, owners: () => [host] },
    members: { isReachable: () => true },
    ask: async () => calls++ === 0 && Promise.reject(new Error('No answer')),
  });
  await notices.add(host, [idOf(1)]);
  for (const left of [1, 0]) {
    await notices.deliver(new AbortController().signal);
    t.is(notices.count, left);
  }
});
