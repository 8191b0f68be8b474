import { randomBytes } from 'node:crypto';
import test from 'ava';
import { Changes } from '../../agent/store/changes.ts';
import { hashOf } from '../../agent/store/key.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';

/** Among some 40,000. */
const twoOfOneHash = (): [Uint8Array, Uint8Array] => {
  const seen = new Map<number, Uint8Array>();
  for (;;) {
    const key = randomBytes(12);
    const twin = seen.get(hashOf(key));
    if (twin) return [twin, key];
    seen.set(hashOf(key), key);
  }
};

test('changes: keys of one hash stay apart, also when an attempt is taken back', (t) => {
  const [a, b] = twoOfOneHash();
  const changes = new Changes(memoryKeyValue());
  changes.attempt((writer) => writer.put(a, a));
  t.throws(() =>
    changes.attempt((writer) => {
      writer.put(b, a);
      writer.put(a, b);
      writer.delete(a);
      throw new Error('no');
    }),
  );
  t.deepEqual([changes.get(a), changes.get(b)], [a, undefined]);
  changes.put(b, b);
  t.deepEqual([changes.get(a), changes.get(b)], [a, b]);
});
