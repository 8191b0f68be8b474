/** How a host shares out its disk threads, its buffers and its time. */
import { setImmediate as settled } from 'node:timers/promises';
import test from 'ava';
import { diskQueue } from '../../agent/chunk/disk/disk-queue.ts';
import {
  blockBytes,
  bufferBytesMin,
  chunkBytesMax,
  directoryCallsMax,
  stallCheckMs,
  stallChecks,
} from '../../agent/chunk/limits.ts';
import { bufferPool, unpooled, wholeBlocks } from '../../agent/chunk/pacing/buffer-pool.ts';
import { recentRate } from '../../agent/chunk/pacing/recent-rate.ts';
import { throttle } from '../../agent/chunk/pacing/throttle.ts';
import { MiB } from '../../proto/units.ts';
import { outcomeOf, range } from './virtual-runtime.ts';

test.serial(
  'a stalled disk sends callers away until its last stuck call returns, and never runs their work',
  async (t) => {
    const checks = [];
    const real = globalThis.setTimeout;
    globalThis.setTimeout = (work, ms, ...more) =>
      ms === stallCheckMs ? checks.push(work) && { unref() {} } : real(work, ms, ...more);
    t.teardown(() => {
      globalThis.setTimeout = real;
    });
    const queue = diskQueue('a disk that stalls');
    const [write, read] = [Promise.withResolvers(), Promise.withResolvers()];
    let begun = 0;
    const run = () => outcomeOf(() => queue.run(() => ++begun && write.promise));
    const writes = range(directoryCallsMax + 1).map(run);
    const part = queue.runPart(() => read.promise);
    await settled();
    for (const _ of range(stallChecks)) {
      t.deepEqual([queue.isStalled, checks.length], [false, 1]);
      checks.pop()();
    }
    t.deepEqual(new Set(await Promise.all([...writes, run()])), new Set(['BUSY']));
    write.resolve('written');
    await settled();
    t.deepEqual([diskQueue('a disk that stalls').isStalled, begun], [true, directoryCallsMax]);
    read.resolve('read');
    await settled();
    t.false(queue.isStalled);
    checks.pop()();
    t.is(checks.length, 0, 'an idle disk is not watched');
    t.deepEqual([await part, await run(), checks.length], ['read', 'written', 1]);
  },
);

test('a buffer is the smallest that fits and is used again, and a disk takes it only in whole blocks', (t) => {
  const pool = bufferPool();
  for (const size of [
    bufferBytesMin - 1,
    4 * bufferBytesMin,
    MiB / 2 + blockBytes,
    2 * MiB + blockBytes,
    chunkBytesMax,
  ])
    t.is(pool.take(size).length, size);
  const taken = pool.take(bufferBytesMin).fill(7);
  const copy = unpooled(pool, taken.subarray(0, 2));
  t.is(pool.take(bufferBytesMin).fill(0).buffer, taken.buffer);
  t.deepEqual([...copy], [7, 7]);
  for (const [bytes, length] of [
    [taken.subarray(0, 1), blockBytes],
    [taken.subarray(blockBytes), bufferBytesMin - blockBytes],
    [taken.subarray(1, 2), undefined],
    [new Uint8Array(new SharedArrayBuffer(blockBytes)), undefined],
    [new Uint8Array(new SharedArrayBuffer(blockBytes + 1, { maxByteLength: MiB }), blockBytes), undefined],
  ])
    t.is(wholeBlocks(bytes)?.length, length);
});

test('a rate counts the last minute in steps of five seconds', (t) => {
  let nowMs = 0;
  const rate = recentRate({ monotonicMs: () => nowMs });
  for (const [atMs, amount, perSecond] of [
    [0, 0, 0],
    [2_000, 60, 30],
    [5_000, 840, 180],
    [60_000, 0, 15],
    [61_000, 0, 15],
    [65_000, 0, 14],
    [65_001, 0, 0],
    [80_000, 0, 0],
    [82_000, 60, 30],
  ]) {
    nowMs = atMs;
    rate.add(amount);
    t.is(rate.perSecond(), perSecond, `at ${atMs}`);
  }
});

test('a throttle makes each wait for those before it, and idle time buys no burst', async (t) => {
  let nowMs = 0;
  const waits = [];
  const { take } = throttle(
    { clock: { monotonicMs: () => nowMs }, timers: { sleep: (ms) => waits.push(ms) } },
    { perSecond: 10 },
  );
  for (nowMs of [0, 100, 100, 9_000, 9_000, 10_000]) await take(5);
  t.deepEqual(waits, [400, 900, 500]);
  nowMs = 20_000;
  await t.throwsAsync(take(5, AbortSignal.abort(new Error('stopped'))), { message: 'stopped' });
});
