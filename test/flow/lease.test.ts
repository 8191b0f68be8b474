import test from 'ava';
import { openLease } from '../../agent/flow/lease.ts';
import { fakeTables } from '../fake/tables.ts';

const setUp = () => {
  const registers = fakeTables().registers({ name: 'work' });
  const change = (next) => registers.change('p', 'k', next);
  const leaseOf = (holder) => openLease(change, (row) => row?.holder, holder);
  return { a: leaseOf('a'), b: leaseOf('b'), remove: () => change(() => undefined) };
};

test('of two attempts that have seen the same holder, only the first takes the work', async (t) => {
  const { a, b } = setUp();
  t.true(a.holds(await a.take(undefined, () => ({ holder: 'a' }))));
  const row = await b.take(undefined, () => ({ holder: 'b' }));
  t.deepEqual([row, b.holds(row)], [{ holder: 'a' }, false]);
});

test('an attempt changes the row only while it holds the work', async (t) => {
  const { a, b, remove } = setUp();
  await a.take(undefined, () => ({ holder: 'a' }));
  const seen = await a.change((row) => ({ ...row, step: 1 }));
  await b.take(seen, (row) => ({ ...row, holder: 'b' }));
  const late = (row) => ({ ...row, step: 2 });
  t.deepEqual(await a.change(late), { holder: 'b', step: 1 });
  await remove();
  t.is(await b.change(late), undefined);
  const refuse = () => {
    throw new Error('lost');
  };
  await t.throwsAsync(b.change(late, refuse), { message: 'lost' });
});
