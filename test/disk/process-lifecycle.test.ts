/** How an agent starts, watches and replaces its disk processes. The processes here only answer. */
import test from 'ava';
import { callWaitMs } from '../../agent/disk/limits.ts';
import { openChannel } from '../../agent/disk/process/channel.ts';
import { openProcesses } from '../../agent/disk/process/processes.ts';
import { protocolVersion, protocolVersionMin } from '../../agent/disk/process/protocol.ts';
import { openSavedExports } from '../../agent/disk/process/saved-exports.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { minuteMs } from '../../proto/units.ts';
import { fail, hang, outcomeOf, runtime, signal, sleep, timed } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const requestOf = (diskId) => ({ diskId, writer: { id: 'w', epoch: 1 }, socketPath: `/${diskId}` });
const methods = ['export', 'release', 'poke', 'moveLogs', 'checkpoint', 'relay'];

/** Of its two slots, the first has disk `d` and the second disk `a`. */
const openAgent = async (t, diskIds, handlers = {}, launcher = {}) => {
  const saved = openSavedExports(memoryKeyValue());
  for (const id of diskIds) await saved.save({ request: requestOf(id) });
  const [steps, running, stop] = [[], [], new AbortController()];
  const open = async (slot) => {
    const note = (step) => void steps.push(`${step} ${slot}`);
    const ends = [];
    const close = () => ends.map(({ closed }) => queueMicrotask(closed));
    const wireTo = (end) => ({
      close,
      start: (events) => ends.push(events),
      send: (bytes) => queueMicrotask(() => ends[end].message(bytes)),
    });
    running[slot] = openChannel(
      { wire: wireTo(1) },
      {
        ...Object.fromEntries(methods.map((name) => [name, () => note(name)])),
        identify: () => ({ protocol: protocolVersion, release: 'new' }),
        attach: ({ setup }) => note(`attach [${setup.exports.map(({ request }) => request.diskId)}]`),
        ping() {},
        ...handlers,
      },
    );
    const ending = (how) => async () => [note(how), close()];
    return {
      wire: wireTo(0),
      kill: ending('kill'),
      replace: ending('replace'),
      activity: () => ({ state: 'busy', cpuMs: 0 }),
    };
  };
  const processes = openProcesses({
    runtime: { ...runtime, chance: { random: () => 1 } },
    saved,
    launcher: { count: 2, release: 'new', hasLogs: () => false, isRunning: () => false, open, ...launcher },
    hosts: {
      self: 'h',
      all: () => [],
      isLeaving() {},
      spread() {},
      areFull() {},
      placement() {},
      removed: () => [],
      placementBasis: () => '',
    },
    chunks: { placement() {} },
    details() {},
    stopping: stop.signal,
  });
  t.teardown(() => stop.abort());
  const stepsIn = (ms = 2) => sleep(ms).then(() => steps.splice(0));
  return {
    processes,
    running,
    stop,
    stepsIn,
    reasons: () => processes.problems().map(({ reason }) => reason),
  };
};

test('start: a slot gets a process if it has an export, a log or a process, and a new one only for the first two', async (t) => {
  const isSecond = (slot) => slot === 1;
  for (const [diskIds, launcher, first, again] of [
    [[], {}, [], []],
    [['a', 'd'], {}, ['attach [d] 0', 'attach [a] 1'], ['attach [a] 1']],
    [[], { hasLogs: isSecond }, ['attach [] 1'], ['attach [] 1']],
    [[], { isRunning: isSecond }, ['attach [] 1'], []],
  ]) {
    const { processes, running, stepsIn, stop } = await openAgent(t, diskIds, {}, launcher);
    await processes.start();
    t.deepEqual(await stepsIn(), first);
    running[1]?.close();
    t.deepEqual(await stepsIn(), again);
    stop.abort();
    t.deepEqual(await stepsIn(1_000), []);
    t.true(running.every(({ closed }) => closed.aborted));
    await t.throwsAsync(processes.relay('b', 'disk.seal', {}), { any: true, name: 'AbortError' });
  }
});

test('start: a process of another release is replaced after a checkpoint, and one of another protocol is killed', async (t) => {
  for (const [protocol, expected] of [
    [protocolVersionMin, ['attach [d] 0', 'checkpoint 0', 'replace 0', 'attach [d] 0']],
    [protocolVersionMin - 1, ['kill 0', 'attach [d] 0']],
    [protocolVersion + 1, ['kill 0', 'attach [d] 0']],
  ]) {
    const old = [{ protocol, release: 'old' }];
    const identify = () => old.pop() ?? { protocol: protocolVersion, release: 'new' };
    const { processes, stepsIn } = await openAgent(t, ['d'], { identify });
    await processes.start();
    t.deepEqual(await stepsIn(10), expected);
  }
});

test('replacement: the next slot waits until all disks of the last are served, but not for ever', async (t) => {
  const refusals = ['QUORUM_MISSED'];
  const checkpoint = () => refusals.length > 0 && fail(refusals.pop());
  const { processes, running, stepsIn } = await openAgent(t, ['d', 'a'], { attach() {}, checkpoint });
  const report = (...states) => running[0].call('report', { exports: states.map((state) => ({ state })) });
  const replaced = timed(() => processes.replace());
  t.deepEqual(await stepsIn(500), ['replace 0']);
  await report('serving', 'opening');
  t.deepEqual(await stepsIn(500), []);
  await report('serving', 'lost');
  t.deepEqual(await stepsIn(200), ['replace 1']);
  t.is(Math.floor((await replaced)[1] / 100) * 100, 1_000 + callWaitMs);
});

test('calls: they reach only a process that may have the disk, and a refusal is not repeated', async (t) => {
  const { processes, stepsIn } = await openAgent(t, ['d'], { export: () => fail('CONFLICT') });
  t.false(processes.poke('d'));
  await processes.release('a');
  await processes.moveLogs(signal);
  t.deepEqual(['d', 'e', 'a'].map(processes.poke), [true, false, false]);
  t.deepEqual(await stepsIn(), ['attach [d] 0', 'moveLogs 0', 'poke 0']);
  t.deepEqual(await timed(() => processes.export(requestOf('a'))), ['CONFLICT', 0]);
  await processes.release('a');
  await processes.relay('b', 'disk.seal', { name: 's.1.a', diskId: 'd' });
  t.deepEqual(await stepsIn(), ['attach [] 1', 'release 1', 'relay 1']);
});

test('exports: listeners hear each change once, and a lost one stays lost when its process dies', async (t) => {
  const { processes, running } = await openAgent(t, ['d']);
  const heard = [];
  const cancel = processes.onChange(({ state }) => heard.push(state));
  const report = (state) => running[0].call('report', { exports: [{ diskId: 'd', state }] });
  await processes.start();
  for (const state of ['serving', 'serving', 'dies', 'lost', 'dies']) {
    await (state === 'dies' ? running[0].close() : report(state));
    await sleep(1_000);
  }
  t.deepEqual(processes.exports(), [{ ...requestOf('d'), state: 'lost' }]);
  cancel();
  await report('serving');
  t.deepEqual(heard, ['serving', 'opening', 'lost']);
});

test('a process that hangs holds up neither the start nor a request for long, and health names it', async (t) => {
  const { processes, reasons } = await openAgent(t, ['d'], { attach: hang, ping: hang });
  t.deepEqual(await timed(processes.start), [undefined, 3_000]);
  const relayed = timed(() => processes.relay('b', 'disk.hold', { diskId: 'd' }));
  t.deepEqual(await sleep(7_400).then(reasons), []);
  t.deepEqual(await sleep(200).then(reasons), ['DISK_PROCESS_SILENT']);
  t.regex(processes.problems()[0].text, /process 0 does not answer/);
  t.deepEqual(await relayed, ['TIMEOUT', callWaitMs]);
});

test('a process that keeps dying is started after a pause, and named for a minute after three deaths in ten', async (t) => {
  const { processes, running, stepsIn, reasons, stop } = await openAgent(t, ['d']);
  const dying = ['DISK_PROCESS_DYING'];
  await processes.start();
  for (const [livedMs, isStartedAtOnce, before, after] of [
    [10, true, [], []],
    [1_900, false, [], []],
    [2_200, true, [], dying],
    [minuteMs - 100, true, dying, dying],
    [9 * minuteMs - 100, true, [], dying],
    [minuteMs + 200, true, [], []],
  ]) {
    t.deepEqual(await stepsIn(livedMs).then(reasons), before);
    running[0].close();
    t.deepEqual([(await stepsIn(20)).length > 0, reasons()], [isStartedAtOnce, after]);
  }
  t.is(await outcomeOf(() => running[0].call('unheardOf', null)), 'NOT_IMPLEMENTED');
  stop.abort();
  t.is(await outcomeOf(() => running[0].call('report', {})), 'UNREACHABLE');
});

test('a killed process that still takes one connection has died once', async (t) => {
  let dyingAnswers = 0;
  const identify = () => {
    if (dyingAnswers === 0) return { protocol: protocolVersion, release: 'new' };
    dyingAnswers -= 1;
    return running[0].close();
  };
  const { processes, running, stepsIn, reasons } = await openAgent(t, ['d'], { identify });
  await processes.start();
  for (const expected of [[], [], ['DISK_PROCESS_DYING']]) {
    await stepsIn(3_000);
    dyingAnswers = 1;
    running[0].close();
    t.deepEqual([await stepsIn(3_000), reasons()], [['attach [d] 0'], expected]);
  }
});
