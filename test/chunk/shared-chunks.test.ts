import test from 'ava';
import { sharedChunks } from '../../agent/chunk/read/shared-chunks.ts';

const bytes = Uint8Array.of(1, 2, 3);

const open = () => {
  const given: Uint8Array[] = [];
  const gets: (PromiseWithResolvers<Uint8Array> & { readonly signal: AbortSignal })[] = [];
  const shared = sharedChunks({ give: (buffer) => void given.push(buffer) });
  const take = (stop = new AbortController()) =>
    shared.take('a', stop.signal, (signal) => {
      const get = { ...Promise.withResolvers<Uint8Array>(), signal };
      gets.push(get);
      return get.promise;
    });
  return { take, give: shared.give, gets, given };
};

test('shared chunks: readers at one time have one reading, whose buffer goes back with the last', async (t) => {
  const { take, give, gets, given } = open();
  const early = [take(), take()];
  gets[0]?.resolve(bytes);
  const views = await Promise.all(early);
  const late = await take();
  for (const view of [...views, ...views]) give(view);
  t.deepEqual([late, gets.length, given], [bytes, 1, []]);
  give(late);
  t.deepEqual(given, [bytes]);
  void take();
  t.is(gets.length, 2, 'the next one meets the disk');
});

test('shared chunks: who began a reading and goes away does not end it for others', async (t) => {
  const { take, gets } = open();
  const stop = new AbortController();
  const [first, second] = [take(stop), take()];
  stop.abort();
  await t.throwsAsync(first, { code: 'ABORTED' });
  t.false(gets[0]?.signal.aborted);
  gets[0]?.resolve(bytes);
  t.deepEqual(await second, bytes);
});

test('shared chunks: a reading that all have left is stopped, and what still comes is given back', async (t) => {
  const { take, gets, given } = open();
  const stop = new AbortController();
  const only = take(stop);
  gets[0]?.signal.addEventListener('abort', () => gets[0]?.resolve(bytes));
  stop.abort();
  await t.throwsAsync(only, { code: 'ABORTED' });
  t.deepEqual(given, [bytes]);
});

test('shared chunks: a failure is told to all, and the next reader tries anew', async (t) => {
  const { take, gets } = open();
  const failing = [take(), take()].map((one) => t.throwsAsync(one, { message: 'rot' }));
  gets[0]?.reject(new Error('rot'));
  await Promise.all(failing);
  const next = take();
  gets[1]?.resolve(bytes);
  t.deepEqual(await next, bytes);
});
