import test from 'ava';
import { checkProperties, inPriorityWaves, priorityOf } from '../../../agent/compute/record/priority.ts';
import { aFlavor, aServer } from '../samples.ts';

const property = (value) => (value === undefined ? {} : { 'shoal:priority': String(value) });
const server = (name, own?, ofFlavor?, changes = {}) =>
  aServer({
    ...{ name, projectId: name[0], metadata: property(own), ...changes },
    flavor: { ...aFlavor, extraSpecs: property(ofFlavor) },
  });
const waves = (...servers) => inPriorityWaves(servers).map((wave) => wave.map(({ name }) => name).join(' '));

test('priority: within a project the highest comes first, and stopped servers last', (t) => {
  const off = server('a-off', 100, undefined, { wanted: 'stopped' });
  t.deepEqual(waves(off, server('a-web1'), server('a-test', 0), server('a-db', 90), server('a-web2')), [
    ...['a-db', 'a-web1 a-web2', 'a-test', 'a-off'],
  ]);
});

test('priority: a project that gives all its servers the top one only takes turns with the others', (t) => {
  const greedy = [1, 2, 3, 4].map((n) => server(`a${n}`, 100));
  t.deepEqual(waves(...greedy, server('b1'), server('b2')), ['a1 b1', 'a2 b2', 'a3 a4']);
});

test("priority: a flavor's counts between projects", (t) => {
  t.deepEqual(waves(server('a1', 100), server('b-dns', undefined, 80), server('c1', 10, 80)), [
    'b-dns',
    'a1',
    'c1',
  ]);
});

test('priority: a bad value is refused, unless it was there before, and then counts as none', (t) => {
  for (const value of ['', 'high', '101', '-1', '1.5', '07', ' 5', '5\n', '1e1']) {
    t.throws(() => checkProperties(property(value)), { code: 'BAD_REQUEST' });
    checkProperties(property(value), property(value));
    t.is(priorityOf(server('a', value, 70)), 70);
  }
  for (let value = 0; value <= 100; value++) t.is(priorityOf(server('a', value)), value);
});
