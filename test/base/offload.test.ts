import { threadId } from 'node:worker_threads';
import test from 'ava';
import { offloadBytesMin, stopThreads } from '../../agent/base/thread/pool.ts';
import { MiB } from '../../proto/units.ts';
import { markOnThread, openList, refuseOnThread } from './thread-jobs.ts';

const shared = (length = offloadBytesMin) => new Uint8Array(new SharedArrayBuffer(length));

test.serial('offload: occasional work starts no thread, and steady work does', async (t) => {
  const bytes = shared(4 * MiB);
  const wasHere = [];
  while (wasHere.length < 5) wasHere.push((await markOnThread(bytes)) === threadId);
  t.deepEqual(wasHere, [true, true, true, false, false]);
});

test.serial(
  'offload: long shared bytes are changed in place by another thread, and all others by this one',
  async (t) => {
    for (const [args, isHere] of [
      [[shared()], false],
      [[shared(offloadBytesMin - 1)], true],
      [[new Uint8Array(offloadBytesMin)], true],
      [[new Uint8Array(1), shared()], true],
    ]) {
      t.is((await markOnThread(...args)) === threadId, isHere);
      t.true(args[0].every((byte) => byte === 7));
    }
  },
);

test.serial('offload: an error keeps its code and message', async (t) => {
  await t.throwsAsync(refuseOnThread(shared()), {
    name: 'ShoalError',
    code: 'DAMAGED',
    message: 'it is damaged',
  });
});

test.serial('offload: an object gets its calls in order, and none after it is disposed of', async (t) => {
  const list = openList('a');
  const [, , items] = await Promise.all([
    list.call('add', ['b']),
    list.call('add', ['c']),
    list.call('items', []),
  ]);
  t.deepEqual(items, ['a', 'b', 'c']);
  list[Symbol.dispose]();
  await t.throwsAsync(list.call('items', []), { code: 'INTERNAL' });
});

test.serial('offload: when a thread ends its work fails, and later work gets a new thread', async (t) => {
  using list = openList('a');
  const failed = t.throwsAsync(list.call('hang', []), { message: /worker thread ended/ });
  await stopThreads();
  await failed;
  await t.throwsAsync(list.call('items', []), { message: /worker thread ended/ });
  t.not(await markOnThread(shared()), threadId);
});
