import test from 'ava';
import { timeOf } from '../../agent/compute/api/list-dialect.ts';
import { prng } from '../sim/prng.ts';

const read = (text) => timeOf(new URLSearchParams({ at: text }), 'at');

test('query: a time means the same moment in every offset and spelling', (t) => {
  const random = prng(1);
  const two = (number) => String(number).padStart(2, '0');
  for (let round = 0; round < 200; round++) {
    const [atMs, minutes] = [random.int(2 ** 31) * 1000, (random.int(97) - 48) * 15];
    const local = new Date(atMs + minutes * 60_000)
      .toISOString()
      .slice(0, 19)
      .replace('T', random.pick(['T', ' ']));
    const sign = minutes < 0 ? '-' : random.pick(['+', ' ']);
    const offset = [two(Math.floor(Math.abs(minutes) / 60)), two(Math.abs(minutes) % 60)].join(
      random.pick([':', '']),
    );
    t.is(read(`${local}${random.pick(['', '.000000'])}${sign}${offset}`), atMs);
  }
  for (const text of ['', '2011/01/01', '2011-13-01', '2011-01-01T25:00', 'today'])
    t.throws(() => read(text), { code: 'BAD_REQUEST' }, text);
});
