import test from 'ava';
import { cachedKeysMax } from '../../agent/store/limits.ts';
import { openReadCache } from '../../agent/store/read-cache.ts';

const key = Uint8Array.of(1);

test('read cache: what was read before or during a write is not told after it, even one that failed', async (t) => {
  let value: Uint8Array | undefined;
  let looks = 0;
  const cache = openReadCache(() => {
    looks++;
    return value;
  });
  t.deepEqual([cache.get(key), cache.get(key), looks], [undefined, undefined, 1]);
  const writing = cache.around(async () => {
    cache.get(key);
    value = Uint8Array.of(7);
    throw new Error('no answer');
  });
  await t.throwsAsync(writing);
  t.deepEqual([cache.get(key), cache.get(key), looks], [value, value, 3]);
});

test('read cache: keys that share a slot do not share a value', (t) => {
  const cache = openReadCache((asked) => asked);
  const keys = Array.from({ length: 2 * cachedKeysMax }, (_, n) => Uint8Array.of(n >> 8, n));
  t.deepEqual(keys.map(cache.get), keys);
});
