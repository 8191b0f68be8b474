import test from 'ava';
import { layoutSpread } from '../../agent/ring/layout-spread.ts';
import { pulse } from '../../agent/ring/pulse.ts';
import { fakeLog, hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const unusedTotals = { isUsed: () => false, look() {} };

/** What one host sends in ten minutes in which the last host is still copying. */
const sentWhileSettling = async (size, inLayout = size) => {
  const hosts = Array.from({ length: size }, (_, index) => hostId(index));
  const first = firstLayout(memberOf(hosts[0]), 8);
  const newest = layoutAfter(
    first,
    hosts.slice(0, inLayout).map((host) => memberOf(host)),
    'joined',
  );
  const history = { live: [first, newest], progress: { ack: { [hosts[0]]: 2 }, sync: {}, syncAck: {} } };
  const sent = { published: 0, fetched: 0 };
  let [nowMs, next] = [0, undefined];
  const after = (delayMs, work) => {
    next = { atMs: nowMs + delayMs, work };
    return () => {};
  };
  const runtime = { clock: { monotonicMs: () => nowMs }, timers: { after }, chance: { random: () => 0 } };
  const spread = layoutSpread({
    ...{ runtime, log: fakeLog(), history: () => history, wishes: () => ({}), hear() {} },
    rpc: { self: hosts[0], handle() {}, request: async () => void sent.fetched++ },
    gossip: { subscribe() {}, publish: () => sent.published++ },
    totals: unusedTotals,
    silent: () => [],
    lagging: () => [hosts[inLayout - 1]],
    hostCount: () => size,
  });
  const idle = { look: () => false };
  pulse(
    {
      ...{ runtime, spread, self: hosts[0], settle: idle, moving: idle, recall: idle, plan: idle },
      ...{ keeper: { history }, newest: () => newest, isPaused: () => false, isHeard: () => true },
      hostCount: () => size,
    },
    { tickMs: 500 },
  ).start();
  for (;;) {
    await new Promise(setImmediate);
    if (next.atMs >= 600_000) return sent;
    nowMs = next.atMs;
    next.work();
  }
};

test('pulse: a small cluster repeats its progress, and asks the slowest host, every second', async (t) => {
  t.deepEqual(await sentWhileSettling(3), { published: 600, fetched: 600 });
});

for (const [size, inLayout] of [
  [48, 48],
  [200, 4],
  [1_000, 1_000],
])
  test(`pulse: while ${inLayout} of ${size} hosts rebalance, none receives more than a few messages a second`, async (t) => {
    const { published, fetched } = await sentWhileSettling(size, inLayout);
    for (const count of [published, fetched]) t.true(count > 1 && (count * size) / 600 < 4);
  });

test('spread: callers that waited for the same write publish its result once', (t) => {
  const self = hostId(0);
  const history = { live: [firstLayout(memberOf(self), 8)], progress: { ack: {}, sync: {}, syncAck: {} } };
  const sent = [];
  const spread = layoutSpread({
    ...{ history: () => history, wishes: () => ({}), rpc: { self, handle() {} } },
    totals: unusedTotals,
    gossip: { subscribe() {}, publish: (_, news) => sent.push(news.progress.syncAck[self]) },
  });
  for (const syncAck of [0, 0, 1, 1, 1]) {
    history.progress.syncAck = { [self]: syncAck };
    spread.publish();
  }
  spread.publish({ wishes: {} });
  t.deepEqual(sent, [0, 1, 1]);
});
