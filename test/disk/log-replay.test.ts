/** Writing a segment, reading it back, and recovering it from copies that are short, damaged or silent. */
import test from 'ava';
import { gate } from '../../agent/chunk/pacing/gate.ts';
import { openCipher } from '../../agent/disk/cipher.ts';
import { openHosts } from '../../agent/disk/hosts.ts';
import { cutsMax, defaultDiskSettings, leafBlocks, tornTailWaitMs } from '../../agent/disk/limits.ts';
import { openOverlay } from '../../agent/disk/log/overlay.ts';
import { recoverLog } from '../../agent/disk/log/recover.ts';
import { openSegmentWriter } from '../../agent/disk/log/segment-writer.ts';
import { blockBytes } from '../../agent/disk/port.ts';
import { hostsOf, openViews } from '../../agent/disk/process/view.ts';
import { openRecords } from '../../agent/disk/record.ts';
import { fail, hang, outcomeOf, range, runtime, signal, timed } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { fakeRoster } from '../membership/fake-network.ts';

useVirtualTime(test);

const cipher = openCipher(new Uint8Array(32), runtime.chance, () => true);
const blockOf = (value) => Buffer.alloc(blockBytes, value);

/** What each host makes of a log: its copy, null if it has none, or the code of an error. */
const whole = (bytes) => bytes;
const short = (bytes) => bytes.subarray(0, -1);
const flipped = (at) => (bytes) => bytes.with(at, ~bytes.at(at));
const [rotten, torn] = [flipped(100), flipped(-1)];
const [lost, silent, unreadable] = [() => null, () => 'UNREACHABLE', () => 'GONE'];

/** Hosts a, b and c keep one segment for each list of values. A root is the list of values that were stored. */
const open = ([a, b, c], lists = [[1, 2]]) => {
  const [logs, dropped, errors] = [{}, [], []];
  const ask = async (host, method, { name, at, length }) => {
    if (method === 'drop') return dropped.push(name);
    const log = Buffer.concat(logs[name.slice(1)]);
    const copy = { a, b, c }[host](log);
    if (method === 'seal' && copy === 'GONE') return { length: log.length };
    if (typeof copy === 'string') return fail(copy);
    return method === 'seal' ? { length: copy?.length ?? null } : { bytes: copy.subarray(at, at + length) };
  };
  const parts = {
    runtime: { ...runtime, log: { warn() {}, error: (_text, fields) => errors.push(fields) } },
    settings: defaultDiskSettings,
    cipher,
    calls: { ask },
    append: hang,
    copies: { append: (name, _at, record) => logs[name.slice(1)].push(...record), read: () => true },
    hosts: { self: 'a', isReachable: (host) => ({ a, b, c })[host] !== silent, isRemoved: () => false },
    records: openRecords(fakeTables()),
    recoveries: gate(1),
    stopping: signal,
    store: {
      async edit({ root }, _signal, apply) {
        const values = [...root];
        await apply({ write: (_block, bytes) => values.push(bytes[0]) });
        return values;
      },
    },
  };
  const writers = lists.map((values, index) => {
    logs[index] = [];
    const copies = [...'abc'].map((hostId) => ({ hostId, name: hostId + index }));
    const writer = openSegmentWriter(parts, { ...cipher.salted('p'), copies, quorum: 2 });
    for (const value of values) writer.write(value, blockOf(value));
    if (index < lists.length - 1) writer.end();
    return writer;
  });
  const recover = async (options) => {
    const segments = writers.map(({ segment }) => segment);
    const record = await parts.records.change('d', () => ({
      id: 'd',
      uid: 'u',
      version: 0,
      changes: 0,
      root: [],
      segments,
    }));
    return (await recoverLog(parts, record, options)).root;
  };
  return { parts, writer: writers[0], recover, dropped, errors };
};

for (const [title, copies, values, waitMs = 0, isLossLogged = false] of [
  ['the longest copy counts', [short, whole, silent], [1, 2]],
  ['each record comes from a copy in which it is intact', [rotten, torn, lost], [1, 2]],
  ['an unreadable copy is passed over', [unreadable, whole, whole], [1, 2]],
  ['a torn tail is dropped at once if all hosts answer', [torn, short, lost], [1]],
  ['a torn tail waits once for a silent host', [torn, short, silent], [1], tornTailWaitMs],
  ['the last copy is used, and the possible loss is logged', [lost, short, lost], [1], 0, true],
  ['without any copy the root stays', [lost, lost, lost], [], 0, true],
])
  test(`recovery: ${title}`, async (t) => {
    const { recover, dropped, errors } = open(copies);
    t.deepEqual(await timed(recover), [values, waitMs]);
    t.deepEqual([dropped, errors], [['a0', 'b0', 'c0'], isLossLogged ? [{ disk: 'd' }] : []]);
  });

test("recovery: a running guest needs every byte of its own host's copy", async (t) => {
  for (const [own, outcome] of [
    [whole, [1, 2]],
    [silent, 'BUSY'],
    [lost, 'GONE'],
    [unreadable, [1, 2]],
  ])
    t.deepEqual(await outcomeOf(() => open([own, whole, whole]).recover({ needsEveryWrite: true })), outcome);
  await t.throwsAsync(open([unreadable, short, silent]).recover({ needsEveryWrite: true }), { code: 'GONE' });
});

test('recovery: nothing is replayed after a segment that lacks its end', async (t) => {
  t.deepEqual(await open([whole, whole, whole], [[1], [2, 3]]).recover(), [1, 2, 3]);
  t.deepEqual(await open([short, short, short], [[1], [2, 3]]).recover(), [1]);
});

test('recovery: too few copies leave the log as it is, and the first segment names the hosts', async (t) => {
  const { recover, parts, dropped } = open([whole, silent, silent], [[1], [2]]);
  await t.throwsAsync(recover, { code: 'QUORUM_MISSED', message: /1 of the 2 copies/ });
  const { segments } = await parts.records.get('d');
  t.deepEqual([segments.map(({ waitsFor }) => waitsFor), dropped], [[['b', 'c'], undefined], []]);
});

for (const [where, seen] of [
  ['the agent', (hosts) => hosts],
  ['a disk process', (hosts) => hostsOf(() => openViews(hosts)([], {}))],
])
  test(`recovery: ${where} waits for hosts whose admission has not arrived, until they are removed`, async (t) => {
    const { recover, parts } = open([short, silent, silent]);
    const roster = fakeRoster(['a']);
    const ring = { self: 'a', newest: 1, describe: () => ({ members: [], replicas: 3 }), onChange() {} };
    const members = { list: () => [], isReachable: () => false, onChange() {} };
    parts.hosts = seen(openHosts({ ring, members, roster }));
    await t.throwsAsync(recover, { code: 'QUORUM_MISSED' });
    for (const host of ['b', 'c']) {
      roster.add(host);
      roster.remove(host);
    }
    t.deepEqual(await recover(), [1]);
  });

test('recovery: on a full cluster each segment is committed and dropped before the next is stored', async (t) => {
  const { recover, parts, dropped } = open([whole, whole, whole], [[1], [2]]);
  const { edit } = parts.store;
  parts.store.edit = (disk, until, apply, share) =>
    share > 0 && disk.root.length === 0 ? edit(disk, until, apply) : fail('DISK_FULL');
  await t.throwsAsync(recover, { code: 'DISK_FULL' });
  const { root, segments } = await parts.records.get('d');
  t.deepEqual(
    [root, segments.map(({ copies }) => copies[0].name), dropped],
    [[1], ['a1'], ['a0', 'b0', 'c0']],
  );
});

test('segment: a block is called damaged only when every other host has answered', async (t) => {
  for (const [others, outcome] of [
    [[torn, whole], 2],
    [[silent, whole], 2],
    [[silent, torn], 'UNREACHABLE'],
    [[unreadable, () => 'NOT_ON_ROSTER'], 'DAMAGED'],
  ]) {
    const { writer } = open([whole, ...others]);
    t.is(await outcomeOf(async () => (await writer.read([writer.overlay.find(2)]))[0]), outcome);
  }
});

test('segment: cuts divide its changes into stages, weigh a block each, and are limited', (t) => {
  const { writer } = open([whole, whole, whole], [[0]]);
  writer.zero(1, 2);
  const weight = writer.weight();
  t.is(weight, 2 * blockBytes + 48);
  writer.cut('x');
  writer.cut('x');
  t.is(writer.weight(), weight + blockBytes);
  writer.zero(0, 1);
  writer.cut('y');
  writer.write(3, blockOf(3));
  const letterOf = (found) => (found ? 'w' : found === null ? '0' : '-');
  t.deepEqual(
    writer.stages().map(({ cut, overlay }) => [cut, range(4).map(overlay.find).map(letterOf).join('')]),
    [
      ['x', 'w00-'],
      ['y', '0---'],
      [undefined, '---w'],
    ],
  );
  for (const cut of range(cutsMax - 2)) writer.cut(`${cut}`);
  t.throws(() => writer.cut('z'), { code: 'BUSY', message: /8 are waiting for log a0/ });
});

test('overlay: after any two trims, a block is zero exactly if one of them covers it', (t) => {
  const spans = range(6).flatMap((start) => range(6 - start).map((count) => [start, count + 1]));
  for (const written of [[], [1, 4], range(7)])
    for (const trims of spans.flatMap((first) => spans.map((second) => [first, second]))) {
      const overlay = openOverlay();
      const model = range(7).map((block) => (written.includes(block) ? 'data' : undefined));
      for (const block of written) overlay.write(block, 'data');
      for (const [start, count] of trims) {
        overlay.zero(start, count);
        model.fill(null, start, start + count);
      }
      t.is(range(7).map(overlay.copy().find).map(String).join(), model.map(String).join());
      t.is(overlay.hasOnlyZeros(), !model.includes('data'));
    }
});

test('overlay: it is applied leaf by leaf, zeros first, with neighbours joined', async (t) => {
  const [overlay, edits] = [openOverlay(), []];
  for (const start of [0, 4, 2, leafBlocks - 1, 2 * leafBlocks]) overlay.zero(start, 2);
  for (const index of range(259)) overlay.write(leafBlocks - 2 + index, { position: index * blockBytes });
  const editor = {
    zero: (block, count) => edits.push(`zero ${block}+${count}`),
    write: (block, { length }) => edits.push(`write ${block}+${length}`),
  };
  await overlay.applyTo(editor, (run) => new Uint8Array(run.length));
  t.deepEqual(edits, [
    'zero 0+6',
    'zero 4095+1',
    'write 4094+2',
    'zero 4096+1',
    'write 4096+256',
    'write 4352+1',
    'zero 8192+2',
  ]);
  t.deepEqual(
    range(3).map((leaf) => overlay.findData(leaf * leafBlocks, 3 * leafBlocks)),
    [[{ block: 4094, count: 2 }], [{ block: 4096, count: 257 }], []],
  );
});
