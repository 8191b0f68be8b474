/** What a host tells others of the layouts, what it believes of their answers, and what it stores. */
import test from 'ava';
import { acceptorsOf, digestOf, hostIdsOf } from '../../agent/ring/layout.ts';
import { layoutKeeper } from '../../agent/ring/layout-keeper.ts';
import { layoutSpread } from '../../agent/ring/layout-spread.ts';
import { layoutStore, votesUnknown } from '../../agent/ring/layout-store.ts';
import { layoutsKeptMax, pushPeriodMsMin } from '../../agent/ring/limits.ts';
import { progressTotals } from '../../agent/ring/progress-totals.ts';
import { digestOfWishes } from '../../agent/ring/wishes.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { fakeLog, hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const [self, other, silent, third] = [0, 1, 2, 3].map(hostId);
const v = [undefined, firstLayout(memberOf(self), 3)];
while (v.length < layoutsKeptMax + 5) v.push(layoutAfter(v.at(-1), [memberOf(self), memberOf(other)], ''));
const allAt = (numbers) => ({ ack: numbers, sync: numbers, syncAck: numbers });
const tale = (oldest, layouts, progress = allAt({})) => ({ oldest, layouts, progress, wishes: {} });
const versions = (layouts) => layouts?.map(({ version }) => version);

/** A host that keeps versions 1 to 4, of which 3 and 4 are live. */
const open = async () => {
  const store = layoutStore(memoryKeyValue(), self);
  const history = { live: v.slice(3, 5), progress: allAt({ [self]: 4, [other]: 3, [silent]: 2 }) };
  await store.save({ ...history, live: v.slice(1, 5) }, {});
  const [sent, heard, handlers] = [[], [], {}];
  const handle = (name, handler) => Object.assign(handlers, { [name]: handler });
  const request = async (...message) => sent.push(message) && tale(4, [v[5]]);
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const world = {
    store,
    clock,
    runtime: { clock, chance: { random: () => 0.9 } },
    log: fakeLog(),
    rpc: { self, handle, request, notify: request },
    gossip: { subscribe: handle, publish: (_topic, news) => sent.push(['gossip', news]) },
    totals: {
      isUsed: () => false,
      look() {},
      own: () => 'totals',
      report: (news) => sent.push(['report', news]),
    },
    history: () => history,
    wishes: () => ({}),
    hostCount: () => 10,
    reachable: () => [other, third],
    lagging: () => [],
    silent: () => [silent],
    hear: (...told) => heard.push(told),
  };
  return { world, history, clock, sent, heard, handlers, spread: layoutSpread(world) };
};
const news = (newest, more?) => ({
  newest,
  digest: digestOf(v[newest]),
  progress: allAt({ [self]: 4 }),
  wishesDigest: digestOfWishes({}),
  ...more,
});
const fetched = [other, 'layout.fetch', { after: 4, of: [silent] }];
const pushed = (layouts) => [other, 'layout.push', tale(3, layouts, allAt({ [self]: 4, [silent]: 2 }))];

test('a fetch gets the chain after a version, and a newcomer only the live versions', async (t) => {
  const { handlers, history, sent } = await open();
  const fetch = (body) => handlers['layout.fetch'](other, body);
  t.deepEqual(fetch({ after: 0 }), tale(3, v.slice(3, 5), history.progress));
  t.deepEqual(fetch({ after: 1, of: [third] }), tale(3, v.slice(2, 5), allAt({ [self]: 4, [third]: 0 })));
  t.deepEqual([fetch({ after: 4 }).layouts, sent], [[], []]);
  fetch({ after: 5 });
  t.deepEqual(sent, [fetched]);
});

test('a host that lags is sent the layouts once a period, and one that is ahead is asked once at a time', async (t) => {
  const { spread, sent, heard, clock } = await open();
  for (const host of [self, other, other]) for (const version of [4, 3, 5]) spread.differs(host, version);
  await new Promise(setImmediate);
  t.deepEqual([sent.splice(0), heard], [[pushed([v[4]]), fetched], [[other, tale(4, [v[5]])]]]);
  clock.nowMs = pushPeriodMsMin;
  spread.tell(other);
  spread.tell(other);
  spread.differs(other, 5);
  spread.forget(other);
  spread.tell(other);
  t.deepEqual(sent, [pushed([]), fetched, pushed([])]);
});

for (const [title, body, expected] of [
  ['of the same version needs no message', news(4), []],
  ['with the next layout needs no fetch', news(5, { layout: v[5] }), []],
  ['of a newer version leads to a fetch', news(5), [fetched]],
  ['with a layout behind a gap leads to a fetch', news(6, { layout: v[6] }), [fetched]],
  ['of other requested changes is answered with the own ones', news(4, { wishesDigest: '0' }), [pushed([])]],
])
  test(`news ${title}`, async (t) => {
    const { handlers, sent, heard } = await open();
    handlers.layout(self, body);
    handlers.layout(other, {});
    t.is(handlers['layout.report'](other, body), 'totals');
    t.deepEqual(sent, expected);
    t.deepEqual(heard, [[other, tale(0, body.layout ? [body.layout] : [], body.progress)]]);
  });

test('while a version settles, progress is sent again whenever the way to send it changes', async (t) => {
  const { spread, world, sent, history } = await open();
  for (const isUsed of [false, true, true, false]) {
    world.totals.isUsed = () => isUsed;
    spread.look();
  }
  [history.live, world.totals.isUsed] = [[v[4]], () => true];
  spread.look();
  spread.publish({ layout: v[4] });
  t.deepEqual(sent, [
    ['report', news(4)],
    ['gossip', news(4)],
    ['gossip', news(4, { layout: v[4] })],
  ]);
});

test('ten hosts compare with any reachable host, but with each only once a second', async (t) => {
  const { spread, sent, clock } = await open();
  for (clock.nowMs of [5_000, 5_001, 5_999, 6_000]) await spread.compare();
  t.deepEqual(
    sent.map(([to]) => to),
    [third, other, third],
  );
});

test('a voter tells its totals at once after a step of all reachable hosts, and otherwise once a period', async (t) => {
  const { world, history, sent, clock } = await open();
  const layout = layoutAfter(
    v[1],
    Array.from({ length: 9 }, (_, at) => memberOf(hostId(at))),
    '',
  );
  const [hosts, voters] = [hostIdsOf(layout), acceptorsOf(layout)];
  const parts = { ...world, isEnabled: () => true, isReachable: (host) => host !== hosts[8] };
  const totalsAt = (self, count) =>
    progressTotals({ ...parts, rpc: { ...world.rpc, self }, hostCount: () => count });
  const all = [
    totalsAt(voters[0], 9),
    totalsAt(voters[0], 8),
    totalsAt(
      hosts.find((host) => !voters.includes(host)),
      9,
    ),
  ];
  history.live = [layout];
  const [times, counts] = [
    [100, 999, 1_000, 2_000, 2_001, 2_002],
    [1, 2, 2, 2, 8, 9],
  ];
  for (const [step, isTold] of [true, false, true, false, true, true].entries()) {
    clock.nowMs = times[step];
    const ack = hosts.map((_, at) => (at < counts[step] ? 2 : 0));
    history.progress = { ...allAt({}), ack: Object.fromEntries(hosts.map((host, at) => [host, ack[at]])) };
    for (const totals of all) totals.look();
    const told = { ...allAt(Array(9).fill(0)), digest: digestOf(layout), ack };
    t.deepEqual(sent.splice(0), isTold ? [other, third].map((to) => [to, 'layout.totals', told]) : []);
  }
  for (const totals of all.slice(0, 2)) totals.report('news');
  t.deepEqual(
    sent,
    voters.slice(1).map((to) => [to, 'layout.report', 'news']),
  );
});

const keeperOf = (isFirst, store = layoutStore(memoryKeyValue(), self), changed = () => {}) =>
  layoutKeeper({
    self,
    store,
    changed,
    log: fakeLog(),
    life: { isFirst, ended() {} },
    isProven: (_previous, { version }) => version !== 3,
    isReachable: (host) => host === other || host === third,
  });

for (const [title, told, isTrusted, live, isLost] of [
  ['follows the chain up to a version without proof', tale(1, v.slice(2, 5)), false, [1, 2], false],
  ['stops at a fork', tale(1, [{ ...v[1], reason: 'fork' }, v[2]]), false, [1], false],
  ['does not cross a gap on the word of one host', tale(5, v.slice(4, 7)), false, [1], true],
  ['adopts the live versions that most hosts tell', tale(5, v.slice(4, 7)), true, [5, 6], false],
  ['adopts no broken chain', tale(4, [v[4], v[6]]), true, [1], false],
  ['adopts no chain that lacks its oldest version', tale(3, [v[4]]), true, [1], false],
])
  test(`a host ${title}`, async (t) => {
    const keeper = keeperOf(true);
    for (const layout of [v[1], v[9]]) await keeper.found(layout);
    await keeper.hear(other, told, isTrusted);
    t.deepEqual([versions(keeper.history.live), keeper.isLost], [live, isLost]);
  });

test('hearsay counts only for unreachable hosts, and only the own progress survives a restart', async (t) => {
  const store = layoutStore(memoryKeyValue(), self);
  const keeper = keeperOf(true, store);
  await keeper.found(v[1]);
  const offered = [v[2], { ...v[2], reason: 'fork' }, v[3], v[9]];
  t.deepEqual(await Promise.all(offered.map(keeper.learn)), [true, false, true, false]);
  await keeper.hear(other, tale(1, [], allAt({ [self]: 3, [other]: 3, [silent]: 2, [third]: 3 })));
  await keeper.synced(2);
  t.deepEqual(keeper.history.progress.sync, { [self]: 1, [other]: 3, [silent]: 2 });
  await keeper.synced(3);
  t.is(store.load().history.progress.sync[self], 3);
  await keeper.knowsSynced(2);
  const progress = { ...allAt({ [self]: 3 }), syncAck: { [self]: 2 } };
  t.deepEqual(keeperOf(false, store).history, { live: v.slice(1, 4), progress });
});

test('a host that lost its disk knows neither its life nor what it has said until it recalls its votes', async (t) => {
  const [store, lives, life] = [layoutStore(memoryKeyValue(), self), [], 6 * 2 ** 20 + 1];
  const keeper = keeperOf(false, store, () => lives.push(keeper.life));
  await keeper.hear(other, tale(0, []));
  t.deepEqual([keeper.life, keeper.votesFrom, keeperOf(true).life], [undefined, 0, 0]);
  await keeper.hear(other, tale(5, [v[5]]), true);
  t.like(keeper, { votesFrom: votesUnknown, history: { spokenOf: votesUnknown } });
  for (const each of [life, life + 1]) await keeper.recalled(6, each);
  await keeper.hear(other, tale(5, []));
  t.deepEqual(lives, [undefined, life]);
  t.like(keeperOf(false, store), { life, votesFrom: 6, history: { spokenOf: 5 } });
});

test('the store forgets old versions once they have retired, and the votes before the newest', async (t) => {
  const [store, last] = [layoutStore(memoryKeyValue(), self), v.length - 1];
  const vote = async (version, cast?) => (await store.vote(version, (state = cast) => ({ state }))).state;
  for (const version of [last - 1, last]) await vote(version, { promised: null });
  await store.save({ live: v.slice(1), progress: allAt({}) }, {});
  t.is(store.kept().length, last);
  await store.save({ live: v.slice(-1), progress: allAt({}) }, {});
  t.deepEqual([2, 3, last].map(store.chainAfter).map(versions), [undefined, versions(v.slice(4)), []]);
  t.deepEqual([await vote(last - 1), await vote(last)], [undefined, { promised: null }]);
});
