import test from 'ava';
import { openUsageHistory } from '../../agent/flow/usage-history.ts';

const openMachine = () => {
  const machine = {
    nowMs: 0,
    wallOffsetMs: 1e12,
    reads: 0,
    reading: { cpuSeconds: 0, memoryBytes: 7, diskReadBytes: 0 },
  };
  const clock = { monotonicMs: () => machine.nowMs, wallMs: () => machine.nowMs + machine.wallOffsetMs };
  const history = openUsageHistory(clock, async () => {
    machine.reads++;
    if (!machine.reading) throw new Error('not running');
    return machine.reading;
  });
  const after = async (ms, reading = machine.reading) => {
    Object.assign(machine, { nowMs: machine.nowMs + ms, reading });
    return (await history.read()).samples;
  };
  return { machine, history, after };
};

test('usage: counters become rates, and one that is missing or was reset gives no figure', async (t) => {
  const { after } = openMachine();
  t.deepEqual(await after(0), []);
  t.like((await after(10_000, { cpuSeconds: 2.5, memoryBytes: 9, diskReadBytes: 5_000 }))[0], {
    atMs: 1e12 + 10_000,
    cpuPercent: 25,
    memoryBytes: 9,
    diskReadBytesPerSecond: 500,
    sentBytesPerSecond: null,
  });
  t.like((await after(10_000, { cpuSeconds: 1, diskReadBytes: 5_000 }))[1], {
    cpuPercent: null,
    diskReadBytesPerSecond: 0,
  });
});

test('usage: however often it is read, it keeps an hour and measures every four seconds at most', async (t) => {
  const { machine, history, after } = openMachine();
  await Promise.all([history.read(), history.read(), history.sample()]);
  t.is(machine.reads, 1);
  for (let second = 0; second < 4_000; second++) {
    machine.nowMs += 1_000;
    await history.sample();
  }
  t.is(machine.reads, 1_001);
  machine.wallOffsetMs = 5e11;
  const samples = await after(0);
  t.is(samples.length, 900);
  t.is(samples.at(-1).atMs, 5e11 + 4_000_000, 'a step of the wall clock moves all samples alike');
});

test('usage: a machine that has stopped shows its past, and then says why there is nothing', async (t) => {
  const { after } = openMachine();
  await after(0);
  await after(5_000);
  t.is((await after(5_000, null)).length, 1);
  await t.throwsAsync(after(3_600_000), { message: 'not running' });
});

test('usage: latency is the mean of the requests that ended, and steal a share of the time', async (t) => {
  const { machine, history, after } = openMachine();
  const waits = (stealSeconds, count, seconds) => ({
    waits: {
      stealSeconds,
      disk: {
        read: { count, seconds },
        write: { count: 3, seconds: 1 },
        flush: { count: count / 2, seconds },
      },
    },
  });
  await after(0, waits(1, 100, 1));
  const [sample] = await after(10_000, waits(2.5, 300, 1.5));
  t.like(sample, {
    cpuStealPercent: 15,
    diskReadLatencyMs: 2.5,
    diskWriteLatencyMs: null,
    diskFlushLatencyMs: 5,
  });
  t.deepEqual(history.latest(), sample);
  t.like(
    (await after(10_000, waits(0, 400, 0.1)))[1],
    { cpuStealPercent: null, diskReadLatencyMs: null },
    'after a reboot',
  );
  t.false('cpuStealPercent' in (await after(10_000, {}))[2], 'a host has neither');
  machine.nowMs += 60_000;
  t.is(history.latest(), undefined);
});
