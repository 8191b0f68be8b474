import test from 'ava';
import { openMigrationLog } from '../../../agent/compute/move/migration-log.ts';
import { openHistory } from '../../../agent/compute/record/history.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { dayMs } from '../../../proto/units.ts';
import { aMove, openParts, running, serverId, signal } from '../parts.ts';

const setUp = async (level?) => {
  const parts = await openParts();
  const clock = { nowMs: 100 * dayMs, wallMs: () => clock.nowMs };
  const given = { ...parts, runtime: { ...parts.runtime, clock }, formats: fixedFormats(level) };
  return { clock, history: openHistory(given), log: openMigrationLog(given) };
};
const action = (atMs, task = 0) => ({ kind: 'action', requestId: 'r', atMs, task });

test('a deleted server and its actions are kept for 90 days', async (t) => {
  const { clock, history } = await setUp();
  await history.add(serverId, action(1));
  await history.keepDeleted(running({ taskState: 'deleting' }));
  const last = running({ vmState: 'deleted', disks: [], updatedAtMs: clock.nowMs });
  const after = async (days) => {
    clock.nowMs += days * dayMs;
    await history.expire(signal);
    return Promise.all([history.findDeleted(serverId), history.listDeleted(), history.eventsOf(serverId)]);
  };
  t.deepEqual(await after(89), [last, [last], [action(1)]]);
  t.deepEqual(await history.listDeleted('p2'), []);
  t.deepEqual(await after(2), [undefined, [], []]);
});

test('a server keeps its newest 2,000 events, and none at format level 1', async (t) => {
  const { history } = await setUp();
  for (let atMs = 1; atMs <= 2_002; atMs++) await history.add(serverId, action(atMs, atMs > 2_000 ? 1 : 0));
  const events = await history.eventsOf(serverId);
  t.deepEqual([events.length, events[0].atMs, events.at(-1).atMs], [2_000, 2_002, 3]);
  const old = (await setUp(1)).history;
  await old.add(serverId, action(1));
  await old.keepDeleted(running());
  t.deepEqual([await old.eventsOf(serverId), await old.listDeleted()], [[], []]);
});

test('a migration is recorded once, gets its target at the end, and is kept for 90 days', async (t) => {
  const { clock, log } = await setUp();
  const begin = async (days) => {
    clock.nowMs += days * dayMs;
    const move = aMove('evacuation', 'preparing', { id: log.newId(), target: null });
    await log.begin(running({ move }));
    return move;
  };
  const first = await begin(0);
  await log.end({ ...first, target: 'c' }, 'error', 'No');
  await log.begin(running({ move: first }), 'admin');
  const second = await begin(89);
  t.like(await log.get(first.id), { userId: 'u1', target: 'c', ending: 'error', reason: 'No' });
  const third = await begin(2);
  t.deepEqual(await Array.fromAsync(log.walk(), ({ id }) => id), [third.id, second.id]);
});
