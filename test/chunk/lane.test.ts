import test from 'ava';
import { lane, shareMin } from '../../agent/chunk/pacing/lane.ts';
import { MiB } from '../../proto/units.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const { monotonicMs } = steadyClock;
const openLane = (clients) =>
  lane({ clock: steadyClock, timers: steadyTimers }, { clients, stopping: new AbortController().signal });
const farAhead = () => 60_000;

test('lane: an idle disk takes four chunks at once, and a fifth when one has left', async (t) => {
  const { enter } = openLane(() => 0);
  const startMs = monotonicMs();
  const waits = Array.from({ length: 5 }, async () => {
    steadyTimers.after(10, await enter(4 * MiB, farAhead));
    return monotonicMs() - startMs;
  });
  t.deepEqual(await Promise.all(waits), [0, 0, 0, 0, 10]);
});

test('lane: work yields to busy clients also on a disk without counters', async (t) => {
  const { enter } = openLane(monotonicMs);
  const startMs = monotonicMs();
  for (let piece = 0; piece < 100; piece++) {
    const leave = await enter(MiB, farAhead);
    await steadyTimers.sleep(100);
    leave();
  }
  t.true(10_000 / (monotonicMs() - startMs) < 2 * shareMin);
});
