import test from 'ava';
import { smallPackSlots } from '../../agent/disk/limits.ts';
import { startJanitor } from '../../agent/disk/reclaim/janitor.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { memoryStore, runtime } from './memory-store.ts';

useVirtualTime(test);

const surveyMs = 10;

/** A host that writes two disks. The second has had these runs of blocks written, and always has one change to sweep. */
const watchDisks = async (t, runs) => {
  const disk = memoryStore();
  for (const length of runs) await disk.write(Array.from({ length }, (_, block) => [block, length]));
  const record = { ...disk.record, holder: {}, parents: [], segments: [], changes: 1, swept: 0 };
  const seen = { surveys: 0, rewritten: new Set() };
  const writers = [{ ...record, id: 'neighbour', swept: 1 }, record].map((own) => ({
    isQuiet: () => false,
    log: {
      committed: () => own,
      latest: () => own,
      rewrite: async () => seen.rewritten.add(own.id),
      refresh() {},
      problem() {},
    },
  }));
  async function* list() {
    seen.surveys += 1;
    yield* await steadyTimers.sleep(surveyMs).then(() => []);
  }
  const parts = {
    runtime: { ...runtime, clock: steadyClock, timers: steadyTimers },
    records: { get: async () => record, async change() {} },
    store: { ...disk.store, inventory: { ...disk.store.inventory, list } },
    settings: { refreshEveryMs: surveyMs, sweepEveryMs: 60_000 },
    stopping: new AbortController().signal,
  };
  t.teardown(startJanitor(parts, () => writers).stop);
  return seen;
};

test("janitor: a disk's sparse packs are rewritten through its own log, never a neighbour's", async (t) => {
  const seen = await watchDisks(t, [2 * smallPackSlots, 2 * smallPackSlots - 1]);
  await steadyTimers.sleep(10 * surveyMs);
  t.deepEqual([...seen.rewritten], ['d']);
});

test('janitor: a small disk that has changed is surveyed again after a short rest', async (t) => {
  const seen = await watchDisks(t, [1]);
  await steadyTimers.sleep(15 * surveyMs);
  t.is(seen.surveys, 1);
  await steadyTimers.sleep(15 * surveyMs);
  t.is(seen.surveys, 2);
});
