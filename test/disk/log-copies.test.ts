import test from 'ava';
import { openLogCopies } from '../../agent/disk/log/copies.ts';

const runtime = { chance: { bytes: (length) => new Uint8Array(length) }, log: { error() {} } };

test('log copies: after one failed sync a copy is never reported as synced, and takes no append', async (t) => {
  // Linux reports a failed writeback once, and drops the pages.
  const errors = [new Error('EIO')];
  const file = {
    length: () => 0,
    append() {},
    sync: async () => errors.length > 0 && Promise.reject(errors.pop()),
  };
  const copies = openLogCopies(runtime, { found: new Map(), create: async () => file }, 'store');
  const name = await copies.create('disk');
  await t.throwsAsync(copies.sync(name), { code: 'GONE' });
  await t.throwsAsync(copies.sync(name), { code: 'GONE' });
  t.throws(() => copies.append(name, 0, [Uint8Array.of(1)]), { code: 'GONE' });
});
