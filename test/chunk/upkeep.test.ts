/** What repair, scrub and compaction do with each answer, and what they report to operators. */
import test from 'ava';
import { chunkBytesMax, firstTurnMs, repairBatchMax, tidyEveryMs } from '../../agent/chunk/limits.ts';
import { startTidying } from '../../agent/chunk/local/start-tidying.ts';
import { repair } from '../../agent/chunk/repair/repair.ts';
import { repairQueue } from '../../agent/chunk/repair/repair-queue.ts';
import { openScrub } from '../../agent/chunk/repair/scrub.ts';
import { repairStatus, sumRepairs } from '../../agent/chunk/upkeep.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { MiB } from '../../proto/units.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fail, idOf, range, runtime, signal, sleep } from './virtual-runtime.ts';

useVirtualTime(test);

const openRepair = ({
  owners = 'abcde',
  own,
  isRetired,
  any = async () => true,
  restore = async () => 100,
  claims = [],
  ...more
}) => {
  const queue = repairQueue({ store: memoryKeyValue(), runtime });
  const parts = {
    ...runtime,
    queue,
    ring: { self: 'a', partitionOf() {}, owners: () => [...owners] },
    members: { isReachable: (host) => host !== 'e' },
    // Chunk N is on N hosts that answer.
    ask: async (host, _name, { ids }) =>
      host === 'd' ? fail('TIMEOUT') : { have: ids.map((id) => Number(id) > 'bc'.indexOf(host)) },
    files: { directories: [], read: async () => own, has: () => !isRetired, put() {} },
    getChunk: { restore },
    references: { any, of: () => claims.map((of) => ['user', { claim: of && { of } }]) },
    judges: new Map(
      Object.entries({ named: () => true, unnamed: () => undefined, silent: () => fail('TIMEOUT') }),
    ),
    pace: { book() {} },
    buffers: { give() {} },
  };
  return { queue, mender: repair({ ...parts, ...more }) };
};

test('repair: each attempt has its outcome, and only bytes that were copied count', async (t) => {
  const lost = { restore: () => fail('DAMAGED') };
  const stripe = (...claims) => ({ ...lost, needed: () => 2, claims });
  for (const [world, outcome, bytes] of [
    [{ owners: 'bc' }, 'foreign', 0],
    [{ own: 'bytes' }, 'have', 0],
    [{ own: 'bytes', isRetired: true }, 'have', 5],
    [{ any: async () => false }, 'unused', 0],
    [{ any: () => fail('QUORUM_MISSED') }, 'have', 100],
    [{ needed: () => 2, claims: ['unnamed'] }, 'have', 100],
    [{ restore: () => fail('UNREACHABLE') }, 'later'],
    [{ ...lost, claims: ['unnamed'] }, 'lost', 0],
    [stripe('unnamed'), 'unused', 0],
    [stripe(), 'lost', 0],
    ...['named', 'silent', 'unheard of', undefined].map((other) => [stripe('unnamed', other), 'lost', 0]),
  ]) {
    const [{ mender }, settled] = [openRepair(world), []];
    const outcomes = await mender.mend(['id'], signal, (each) => settled.push(each));
    t.deepEqual(
      [outcomes.get('id'), settled[0], mender.repairedBytes, mender.repairedChunks],
      [outcome, bytes, bytes ?? 0, bytes ? 1 : 0],
    );
  }
});

test('repair: the queue is ranked by the copies that answer, and is stuck until one of it is repaired', async (t) => {
  const failing = new Set(range(4).map(idOf));
  const { queue, mender } = openRepair({ restore: async (id) => (failing.has(id) ? fail('DAMAGED') : 100) });
  const turn = async () => {
    queue.wake();
    await mender.work(signal);
    return sleep(1_000).then(() => mender.stuckMs);
  };
  await queue.add([...failing], 'damaged');
  t.deepEqual([mender.stuckMs, await turn(), await turn()], [0, 1_000, 2_000]);
  t.deepEqual(queue.counts, { missing: 0, damaged: 4, none: 1, one: 1, several: 2, unknown: 0 });
  await queue.add(range(4 + 2 * repairBatchMax).map(idOf), 'missing');
  t.deepEqual([await turn(), queue.counts.missing, await turn()], [0, 0, 1_000]);
  t.is(
    mender.bytesPerSecond,
    (2 * repairBatchMax * 100) / 2,
    'the two seconds without any result do not count',
  );
  await queue.done([...failing]);
  t.deepEqual([mender.stuckMs, await turn()], [0, 0]);
  await queue.add([...failing], 'damaged');
  t.is(await turn(), 1_000, 'the earlier failures no longer count');
});

test('repair status: a host without a disk takes the size of what it lacks from the references', async (t) => {
  for (const needed of [1, 4]) {
    const { queue, mender } = openRepair({
      files: { directories: [{ retired: 'EIO' }], read: async () => {} },
      references: { any: async () => true, of: (id) => [['user', { length: 400 * (1 + Number(id)) }]] },
      restore: () => fail('INTERNAL'),
      needed: () => needed,
    });
    await queue.add(range(3).map(idOf), 'missing');
    await mender.work(signal);
    const status = repairStatus({
      queue,
      repair: mender,
      syncer: { bytesLeft: () => 0 },
      held: { chunks: 0 },
    });
    t.is(status.bytesLeft, (400 + 800 + 1_200) / needed);
  }
});

test('repair status: what is left is estimated from repaired chunks, else from held ones, else from the largest', (t) => {
  const statusOf = (damaged, repairedChunks, chunks, toSync, bytesPerSecond) =>
    repairStatus({
      queue: { counts: { missing: 2 * damaged, damaged, one: 1, unknown: 2, several: 3, none: 4 } },
      repair: { repairedBytes: 10 * repairedChunks, repairedChunks, bytesPerSecond },
      syncer: { bytesLeft: () => toSync },
      held: { chunks, usedBytes: 100 * chunks, singleFiles: 7 },
    });
  const [known, unknown] = [statusOf(1, 2, 2, 5, 10), statusOf(1, 0, 2, undefined, 10)];
  t.like(
    [known, unknown, statusOf(1, 0, 0, 0, 0), statusOf(0, 0, 0, 0, 0)],
    [
      [35, 4],
      [300, null],
      [3 * chunkBytesMax, null],
      [0, 0],
    ].map(([bytesLeft, secondsLeft]) => ({ bytesLeft, secondsLeft })),
  );
  t.deepEqual([sumRepairs(known, unknown).secondsLeft, sumRepairs(unknown, known).secondsLeft], [null, null]);
  t.deepEqual(sumRepairs(known, known), {
    missing: 4,
    damaged: 2,
    copies: { one: 2, unknown: 4, several: 6, none: 8 },
    bytesLeft: 70,
    rebalancingBytes: 10,
    secondsLeft: 4,
    repairedBytes: 40,
    filesToMove: 14,
  });
});

/** Each directory has its `chunks`, which take `ms` to read. */
const scrubOf = (t, directories, store = memoryKeyValue()) => {
  const groups = [];
  const chunksIn = (path) => directories.find((each) => each.path === path).chunks;
  const files = {
    directories,
    held: (path) => ({ usedBytes: chunksIn(path).reduce((sum, { length }) => sum + length, 0) }),
    inspect: (path) => chunksIn(path).map((chunk) => ({ ...chunk, id: chunk })),
    verifyPacked: (ids) => new Set(ids),
    read: (chunk) => sleep(chunk.ms ?? 1).then(() => (chunk.error ? fail(chunk.error) : chunk)),
    audit() {},
  };
  const pace = {
    run({ bytes }, work) {
      if (bytes > 0) groups.push(bytes);
      return work();
    },
  };
  const scrub = openScrub({
    runtime,
    clock: runtime.clock,
    store,
    shelves: [files],
    buffers: { give() {} },
    pace,
  });
  t.teardown(scrub.stop);
  scrub.start(1);
  return { scrub, groups, store };
};

test('scrub: its status adds up the directories that work, and a pass has ended when all of theirs have', async (t) => {
  const chunk = (ms, error) => ({ length: 4 * MiB, ms, error });
  const directories = [
    { path: 'quick', chunks: [chunk(1_000), chunk(1, 'DAMAGED')] },
    { path: 'failed', retired: 'EIO', chunks: [chunk(1)] },
  ];
  const [{ scrub }, startedAtMs] = [scrubOf(t, directories), runtime.clock.wallMs() + 1];
  const idle = { running: false, position: 0 };
  t.deepEqual(scrub.status(), {
    ...idle,
    startedAtMs: 0,
    chunks: 0,
    bytes: 0,
    damaged: 0,
    bytesPerSecond: 0,
    lastPass: null,
  });
  await sleep(100);
  directories.push({ path: 'slow', chunks: [chunk(500), chunk(4_000)] });
  scrub.follow();
  scrub.run();
  t.like(scrub.status(), { startedAtMs, running: true });
  const pass = { startedAtMs, chunks: 4, bytes: 12 * MiB, damaged: 1 };
  t.deepEqual(await sleep(2_000).then(scrub.status), {
    ...pass,
    chunks: 3,
    bytes: 8 * MiB,
    running: true,
    position: 0.75,
    bytesPerSecond: 8 * MiB,
    lastPass: null,
  });
  t.deepEqual(await sleep(3_000).then(scrub.status), {
    ...pass,
    ...idle,
    bytesPerSecond: 6 * MiB,
    lastPass: { ...pass, endedAtMs: startedAtMs + 1_000 },
  });
});

test('scrub: a turn takes 4 MiB, 32 chunks or 512 packed ones, and only a quick pass is repeated at a start', async (t) => {
  for (const [count, chunk, expected, isRepeated] of [
    [5, { length: MiB, ms: 36_000 }, [4 * MiB, MiB], true],
    [33, { length: 1, ms: 36_001 }, [32, 1], false],
    [513, { length: 1, isPacked: true }, [512, 1], true],
  ]) {
    const chunks = Array(count).fill(chunk);
    const directories = [
      { path: 'good', chunks },
      { path: 'failed', retired: 'EIO', chunks },
      { path: 'hanging', isStalled: true, chunks },
    ];
    const first = scrubOf(t, directories);
    await sleep(40_000).then(first.scrub.stop);
    const second = scrubOf(t, directories, first.store);
    await sleep(10);
    t.deepEqual([first.groups, second.groups], [expected, isRepeated ? expected : []]);
  }
});

test('compaction: each directory has a paced loop, which goes on at once while files are left to move', async (t) => {
  const [steps, directories, more] = [[], [{ path: 'x' }], [true]];
  const tidy = (path, _signal, next, isUrgent) => next(isUrgent && 7).then(() => path === 'x' && more.pop());
  const pace = {
    enter: async ({ work, directory, bytes }) =>
      steps.push(`${work} ${directory} ${bytes}`) && (() => steps.push('left')),
  };
  const loops = startTidying(runtime, [{ directories, tidy }], pace, () => true);
  const turn = (path) => [`tidy ${path} 0`, 'left', `tidy ${path} 7`, 'left'];
  const stepsIn = (ms) => sleep(ms).then(() => steps.splice(0));
  t.deepEqual([await stepsIn(firstTurnMs - 1), await stepsIn(10)], [[], [...turn('x'), ...turn('x')]]);
  directories.push({ path: 'y' });
  loops.follow();
  t.deepEqual(await stepsIn(tidyEveryMs), [...turn('y'), ...turn('x')]);
  directories.shift();
  loops.follow();
  t.deepEqual(await stepsIn(tidyEveryMs), turn('y'));
  await loops.stop();
  t.deepEqual(await stepsIn(tidyEveryMs), []);
});
