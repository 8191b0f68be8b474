import test from 'ava';
import { Cells } from '../../agent/table/transaction/cells.ts';
import { fakeTables } from '../fake/tables.ts';

for (const [title, contender, expected] of [
  ['an older one aborts the holder of a lock', { id: 'z', startedAtMs: 1 }, 'before'],
  ['a younger one waits for the holder to commit', { id: 'a', startedAtMs: 3 }, 'after'],
  ['at equal age, a lower id aborts the holder', { id: 'a', startedAtMs: 2 }, 'before'],
  ['at equal age, a higher id waits', { id: 'z', startedAtMs: 2 }, 'after'],
])
  test(`transactions: ${title}`, async (t) => {
    const commit = () => cells.amend('holder', { state: 'committed' });
    const runtime = { clock: { monotonicMs: () => 0, wallMs: () => 3 }, timers: { sleep: commit } };
    const cells = new Cells(runtime, fakeTables(), { name: 'store', tableNames: ['thing'] });
    const key = ['thing', 'p', 'k'];
    await cells.begin({ id: 'holder', startedAtMs: 2 }, [key]);
    const locked = await cells.change(key, () => ({
      committed: { writer: 'first', value: 'before' },
      intent: { transactionId: 'holder', next: { writer: 'holder', value: 'after' } },
    }));
    t.is((await cells.unlocked(key, locked, contender)).value, expected);
  });
