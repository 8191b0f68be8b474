import { randomBytes } from 'node:crypto';
import test from 'ava';
import { Changes } from '../../agent/store/changes.ts';
import { hashOf } from '../../agent/store/key.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { newSegment } from '../../agent/store/segment.ts';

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

test('changes: a log segment hands the tree only the last change of each key', (t) => {
  const segment = newSegment(1, Buffer.alloc(1024));
  const changes = ['a', 'b', 'a'].map((key, index) => ({ key: Buffer.from(key), value: Buffer.of(index) }));
  for (const change of changes) {
    segment.lay([change]);
    segment.keep();
  }
  t.deepEqual([...segment.latest()], changes.slice(1));
});
