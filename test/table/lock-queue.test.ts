import test from 'ava';
import { openTransactions } from '../../agent/table/transaction/open-store.ts';
import { fakeRuntime } from '../fake/http.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';

useVirtualTime(test);

const counter = ['count', 'all', 'one'];

/** Each host adds one to the same row, and each register operation takes 5 ms. Resolves with the operations for each host. */
const operationsOf = async (t, hosts) => {
  const [runtime, inner, opened] = [fakeRuntime(), fakeTables(), new Map()];
  let operations = 0;
  const registers = (schema) => {
    if (!opened.has(schema.name)) opened.set(schema.name, inner.registers(schema));
    const slowly =
      (method) =>
      async (...args) => {
        operations++;
        await runtime.timers.sleep(5);
        return opened.get(schema.name)[method](...args);
      };
    return { get: slowly('get'), change: slowly('change') };
  };
  const parts = { runtime, tables: { registers }, checkWritable() {}, announce() {} };
  const stores = Array.from({ length: hosts }, () =>
    openTransactions(parts, { name: 'test', tableNames: ['count'] }),
  );
  const add = async (tx) => tx.set(counter, ((await tx.get(counter)) ?? 0) + 1);
  await Promise.all(stores.map((store) => store.transact('all', add)));
  t.is(await stores[0].reader().get(counter), hosts);
  return operations / hosts;
};

test('transactions: a host in a queue of 100 for one row does under three times the work of one in a queue of 25', async (t) => {
  const [few, many] = [await operationsOf(t, 25), await operationsOf(t, 100)];
  t.true(many < 3 * few, `${few} and ${many} operations`);
});
