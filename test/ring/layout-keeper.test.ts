import test from 'ava';
import { newestOf } from '../../agent/ring/layout-history.ts';
import { layoutKeeper } from '../../agent/ring/layout-keeper.ts';
import { layoutStore } from '../../agent/ring/layout-store.ts';
import type { KeyValue } from '../../agent/store/key-value.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeNetwork, hostId } from '../membership/fake-network.ts';
import { until } from '../until.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

useVirtualTime(test);

/** Transactions end one after the other, each when the test says so. */
const steppedStore = () => {
  const store = memoryKeyValue();
  const waiting: (() => void)[] = [];
  const keyValue: KeyValue = {
    ...store,
    transact: async (work) => {
      await new Promise<void>((resolve) => waiting.push(resolve));
      return store.transact(work);
    },
  };
  return { keyValue, waiting, step: (): void => waiting.shift()?.() };
};

test('layout keeper: a host says that it knows a version when what it let in before is on disk', async (t) => {
  const [self, other] = [hostId(0), hostId(1)];
  const { keyValue, waiting, step } = steppedStore();
  const keeper = layoutKeeper({
    self,
    log: fakeNetwork().runtime().log,
    store: layoutStore(keyValue, self),
    life: { isFirst: true, ended: async () => {} },
    isProven: () => true,
    isReachable: () => true,
    changed: () => {},
  });
  const ack = (): number | undefined => keeper.history.progress.ack[self];
  const first = firstLayout(memberOf(self), 4);
  const founded = keeper.found(first);
  for (let transaction = 0; transaction < 2; transaction++) {
    await until('a transaction waits', () => waiting.length === 1);
    step();
  }
  await founded;
  t.is(ack(), 1);

  const second = layoutAfter(first, [memberOf(self), memberOf(other)], 'joined');
  const heard = keeper.hear(other, {
    ...{ oldest: 1, layouts: [second] },
    progress: { ack: {}, sync: {}, syncAck: {} },
  });
  await until('the layout is being stored', () => waiting.length === 1);
  let isWritten = false;
  const write = keyValue
    .transact((writer) => writer.put(Uint8Array.of(1), Uint8Array.of(1)))
    .then(() => {
      isWritten = true;
    });
  step();
  await until('writers of the older version are refused', () => newestOf(keeper.history)?.version === 2);
  t.false(isWritten);
  t.is(ack(), 1);
  await until('another transaction waits behind the write', () => waiting.length === 2);
  step();
  await write;
  t.is(ack(), 1);
  step();
  await heard;
  t.is(ack(), 2);
});
