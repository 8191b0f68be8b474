/** A host's copies of logs, and a migration target's reads of a log that it does not have. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { keepDrained, readThroughWriter } from '../../agent/disk/export/follower.ts';
import { openLogCopies, serveLogCopies } from '../../agent/disk/log/copies.ts';
import { openLogFiles } from '../../agent/disk/log/files.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { fail, runtime, signal, timed } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const open = (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-logs-'));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return openLogCopies(runtime, openLogFiles(runtime.clock, directory), 'store', () => false);
};

test('log copies: a repeated append adds only what is new, and a gap, a seal or a drop refuses it', async (t) => {
  const [copies, calls] = [open(t), {}];
  serveLogCopies({ answer: (method, handler) => (calls[method] = handler) }, copies);
  const { name } = await calls.create({ diskId: 'd' });
  const append = (at, ...texts) =>
    copies.append(
      name,
      at,
      texts.map((text) => Buffer.from(text)),
    );
  append(0, 'abc');
  append(1, 'B', 'Cd', 'ef');
  append(0, 'A');
  t.throws(() => append(7, 'h'), { code: 'GONE', message: /ends before byte 7/ });
  t.deepEqual([copies.isOpen(name), calls.seal({ name }), copies.isOpen(name)], [true, { length: 6 }, false]);
  t.throws(() => append(6, 'g'), { code: 'GONE', message: /sealed/ });
  t.is(calls.fetch({ name, at: 0, length: 6 }).bytes.toString(), 'abcdef');
  t.throws(() => calls.fetch({ name, at: 1, length: 6 }), { code: 'GONE', message: /lacks 6 bytes at 1/ });
  calls.drop({ name });
  t.throws(() => append(6, 'g'), { code: 'GONE', message: /does not have it/ });
  t.deepEqual(
    [copies.count(), copies.isOpen(name), copies.read(name, 0, Buffer.alloc(1))],
    [0, false, false],
  );
});

test('log copies: a write error seals a copy, but a full disk does not', async (t) => {
  for (const [error, code, isOpen] of [
    [new ShoalError('DISK_FULL', 'full'), 'DISK_FULL', true],
    [new Error('EIO'), 'GONE', false],
  ]) {
    const file = {
      size: () => 0,
      truncate() {},
      write() {
        throw error;
      },
    };
    const copies = openLogCopies(
      runtime,
      { found: new Map(), create: async () => file },
      'store',
      () => false,
    );
    const name = await copies.create('d');
    t.throws(() => copies.append(name, 0, [Buffer.of(1)]), { code });
    t.is(copies.isOpen(name), isOpen);
  }
});

test('log copies: a sweep drops an unnamed one with data at once, and an empty one only if it stays empty', async (t) => {
  const copies = open(t);
  const names = await Promise.all(['d.1', 'd.1', 'empty', 'late'].map(copies.create));
  const use = (index) => copies.append(names[index], 0, [Buffer.of(1)]);
  use(0);
  use(1);
  const record = { segments: [{ copies: [] }, { copies: [{ name: 'other' }, { name: names[0] }] }] };
  const get = async (id) => (id === 'd.1' ? record : undefined);
  await copies.sweep({ get });
  t.deepEqual(names.map(copies.isOpen), [true, false, true, true]);
  await copies.sweep({ get: (id) => get(id).finally(() => id === 'late' && use(3)) });
  t.deepEqual(names.map(copies.isOpen), [true, false, false, true]);
  names.forEach(copies.drop);
});

test("follower: it reads through the writer in parts, from the store without one, and never another server's disk", async (t) => {
  const [into, asked] = [Buffer.alloc(2 * MiB), []];
  const read = (fields, missing = 0) => {
    const ask = async (_host, _method, { offset, length }) => ({
      bytes: Buffer.alloc(length - missing, asked.push(offset)),
    });
    const records = {
      get: async () => ({ state: 'ready', segments: [], holder: { hostId: 'a' }, ...fields }),
    };
    const store = { read: async (_root, first, bytes) => bytes.fill(first) };
    return readThroughWriter(
      { records, store, calls: { ask } },
      { diskId: 'd', writer: { id: 'w' } },
      3,
      into,
    );
  };
  t.false(await read({ lastWriter: { id: 'other' } }));
  t.true(await read({ lastWriter: { id: 'w' } }));
  t.deepEqual([asked, into[MiB - 1], into[MiB]], [[12_288, 12_288 + MiB], 1, 2]);
  t.deepEqual([await read({ holder: null }), into[0], asked.length], [true, 3, 2]);
  await t.throwsAsync(read({}, 1), { code: 'DAMAGED', message: /short read/ });
});

test('follower: it asks the writer for a checkpoint every second, whatever fails', async (t) => {
  const [asked, found] = [[], [null, { holder: { hostId: 'a' } }, { holder: null }]];
  const records = { get: async () => found.shift() ?? fail('QUORUM_MISSED') };
  const calls = { ask: (...call) => asked.push(call) && fail('UNREACHABLE') };
  const drain = (until) =>
    timed(() => keepDrained({ runtime, records, calls }, 'd', until, () => found.length > 0));
  t.deepEqual(await drain(AbortSignal.abort()), [undefined, 0]);
  t.deepEqual(await drain(signal), [undefined, 3000]);
  t.deepEqual(asked, [['a', 'checkpoint', { diskId: 'd' }]]);
});
