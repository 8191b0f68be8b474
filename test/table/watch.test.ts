/** Readers who must see every row. What crashes and races do to them is the simulator's scenario `watch`. */
import test from 'ava';
import { sub } from '../../agent/store/namespace.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { cluster } from './cluster.ts';

useVirtualTime(test);

const open = async (...args: Parameters<typeof cluster>) => {
  const all = await cluster(...args);
  const [a, b, c] = all.hosts.map(({ tables }) => tables.rows<string>({ name: 'thing', splits: true }));
  if (!a || !b || !c) throw new Error('three hosts are needed');
  /** By host: has it the row itself, not only its tombstone? */
  const watching = (): boolean[] =>
    all.hosts.map(({ keyValue }) =>
      listGroups(sub(keyValue, 'table')).some(
        ({ record }) => record.table === 'thing/fence' && record.rows > 0,
      ),
    );
  return { ...all, a, b, c, watching };
};

test('watch: a tombstone refuses puts, but no reader counts on it', async (t) => {
  const { a, b, watching } = await open(t);
  const stamp = (await b.getForPut('p', 'row')).stamp();
  t.deepEqual((await a.watched.range('p', { limit: 9 })).entries, []);
  await until(() => !watching().includes(false));
  await a.unwatch('p');
  await until(() => !watching().includes(true));
  t.false(await b.putUnwatched('p', 'row', 'late', stamp), 'it was under way before');
  await a.watched.getForPut('p', 'row');
  t.true(watching().filter(Boolean).length >= 2);
});

test('watch: an owner that was away answers a reader once it knows', async (t) => {
  const { a, b, hosts, kill, restart, watching } = await open(t, { compareEveryMs: 60_000 });
  const [, second, third] = hosts;
  if (!second || !third) return t.fail();
  t.true(await b.putUnwatched('p', 'row', 'early', (await b.getForPut('p', 'row')).stamp()));
  await kill(third);
  t.is((await a.watched.getForPut('p', 'row')).row, 'early');
  await restart(third);
  t.deepEqual(watching(), [true, true, false]);
  await kill(second);
  t.is((await a.watched.getForPut('p', 'row')).row, 'early');
  t.true(watching()[2]);
});
