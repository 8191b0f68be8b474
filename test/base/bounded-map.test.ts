import test from 'ava';
import { boundedMap } from '../../agent/base/bounded-map.ts';

test('bounded map: the least recently used entry goes first, and a peek is no use', (t) => {
  const map = boundedMap(2).set('a', 1).set('b', 2);
  map.get('a');
  map.peek('b');
  map.set('c', 3);
  t.deepEqual([...map.keys()].sort(), ['a', 'c']);
});

test('bounded map: an empty or oversized value is kept, and each value that leaves is disposed of once', (t) => {
  const disposed = [];
  const map = boundedMap(
    4,
    (text) => text.length,
    (text) => disposed.push(text),
  );
  map.set(1, '').set(2, 'abc').set(3, 'too long');
  t.deepEqual([...map.keys()], [3]);
  map.set(3, 'new').delete(3);
  t.deepEqual(disposed, ['', 'abc', 'too long', 'new']);
});
