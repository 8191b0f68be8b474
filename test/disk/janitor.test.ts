import test from 'ava';
import { openHosts } from '../../agent/disk/hosts.ts';
import { smallPackSlots } from '../../agent/disk/limits.ts';
import { startJanitor } from '../../agent/disk/reclaim/janitor.ts';
import { shards } from '../../agent/disk/record.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { fakeRoster } from '../membership/fake-network.ts';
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

test('janitor: a writer on a host whose admission has not arrived is evicted only after its removal', async (t) => {
  const sweepEveryMs = 1000;
  const disk = memoryStore();
  const holder = { hostId: 'new', exportId: 'e' };
  let record = { ...disk.record, holder, epoch: 1, parents: [], segments: [], changes: 0, swept: 0 };
  const roster = fakeRoster(['a']);
  const ring = { self: 'a', newest: 1, describe: () => ({ members: [], replicas: 3 }), onChange() {} };
  const members = { list: () => [], isReachable: () => false, onChange() {} };
  const parts = {
    runtime: { ...runtime, clock: steadyClock, timers: steadyTimers },
    hosts: { ...openHosts({ ring, members, roster }), leads: (shard) => shard === shards[0] },
    records: {
      list: () => [record],
      get: async () => record,
      async change(_id, edit) {
        record = edit(record);
      },
    },
    store: { ...disk.store, inventory: { ...disk.store.inventory, list: () => [] } },
    settings: { refreshEveryMs: sweepEveryMs, sweepEveryMs },
    stopping: new AbortController().signal,
  };
  t.teardown(startJanitor(parts, () => []).stop);
  await steadyTimers.sleep(3 * sweepEveryMs);
  t.is(record.holder, holder);
  roster.add('new');
  roster.remove('new');
  await steadyTimers.sleep(3 * sweepEveryMs);
  t.is(record.holder, null);
});
