/** Three voters on layout 3: what they refuse, and how one recovers the votes of a lost disk. */
import test from 'ava';
import { layoutCodec } from '../../agent/ring/layout.ts';
import { layoutChain } from '../../agent/ring/layout-chain.ts';
import { layoutStore, votesUnknown } from '../../agent/ring/layout-store.ts';
import { rebirth, versionOfLife } from '../../agent/ring/rebirth.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { fakeSigner } from '../fake/signer.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { fakeNetwork, hostId } from '../membership/fake-network.ts';
import { ballot } from '../register/make.ts';
import { until } from '../until.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

useVirtualTime(test);

const members = [0, 1, 2].map((at) => memberOf(hostId(at)));
const first = firstLayout(members[0], 3);
const newest = layoutAfter(first, members, 'joined');
const [next, rival] = ['next', 'rival'].map((reason) => layoutAfter(newest, members, reason));
const prepare = (round) => ({ kind: 'prepare', ballot: ballot(round, hostId(0)) });
const accept = (round, layout) => {
  const value = layout && layoutCodec.encode(layout);
  return { kind: 'accept', accepted: { ballot: ballot(round, hostId(0)), value, lineage: [] }, next: null };
};

/** The fourth host is no member. */
const open = () => {
  const network = fakeNetwork();
  const hosts = [0, 1, 2, 3].map(hostId).map((self) => {
    const calls = [];
    const host = {
      self,
      calls,
      runtime: network.runtime(),
      log: network.runtime().log,
      rpc: network.join(self).rpc,
      signer: fakeSigner(self),
      store: layoutStore(memoryKeyValue(), self),
      newest: () => newest,
      votesFrom: () => 0,
      wasRostered: () => true,
      isPaused: () => false,
      differs: (...args) => calls.push(['differs', ...args]),
      tell: (to) => calls.push(['tell', to]),
      agreed: ({ reason }) => calls.push(['agreed', reason]),
      recalled: (version, life) => calls.push(['recalled', version, versionOfLife(life)]),
      vote: async () => (await host.store.vote(3, (state) => ({ state }))).state,
    };
    return Object.assign(host, { chain: layoutChain(host) });
  });
  return {
    network,
    hosts,
    ask: (to, request, life?) => hosts[0].chain.ask(hostId(to), newest, request, life),
  };
};

for (const [message, voter, calls = [], request = prepare(1), to = 1] of [
  [/the newest here is none/, { newest: () => undefined }, [['differs', hostId(0), 2]]],
  [/the newest here is 3/, { newest: () => next }, [['differs', hostId(0), 2]]],
  [/it follows another version 2/, { newest: () => layoutAfter(first, members, 'fork') }],
  [/an operator paused/, { isPaused: () => true }, [['tell', hostId(0)]]],
  [/this host lost its disk/, { votesFrom: () => 4 }],
  [/it is empty/, {}, [], accept(1, null)],
  [/2 replicas do not fit/, {}, [], accept(1, { ...next, replicas: 2 })],
  [/this host is not one of its acceptors/, {}, [], prepare(1), 3],
])
  test(`a voter refuses, and stores nothing: ${message.source}`, async (t) => {
    const { hosts, ask } = open();
    Object.assign(hosts[to], voter);
    await t.throwsAsync(ask(to, request), { code: 'STALE_LAYOUT', message });
    t.deepEqual([hosts[to].calls, await hosts[to].vote()], [calls, undefined]);
  });

test('a voter refuses a second value, a foreign ballot, and a version decided while it waited for its disk', async (t) => {
  const { hosts, ask } = open();
  await ask(1, accept(1, next));
  await t.throwsAsync(ask(1, accept(1, rival)), { code: 'BAD_REQUEST' });
  await t.throwsAsync(hosts[2].chain.ask(hostId(1), newest, prepare(2)), { code: 'BAD_REQUEST' });
  const seen = [newest, next];
  hosts[1].newest = () => seen.shift();
  await t.throwsAsync(ask(1, prepare(2)), { message: /it is decided/ });
});

test('a paused voter helps a reborn one, and keeps its highest life', async (t) => {
  const { hosts, ask } = open();
  Object.assign(hosts[1], { isPaused: () => true, votesFrom: () => 3 });
  const told = [];
  for (const life of [2, 1, 3, 3]) told.push((await ask(1, prepare(1), life)).lives[hostId(0)]);
  t.deepEqual(told, [undefined, 2, 2, 3]);
  await t.throwsAsync(ask(1, accept(1, next), 3), { message: /paused/ });
});

test('an answer that carries a layout counts only with the signature of its voter', async (t) => {
  const { hosts, ask } = open();
  await ask(1, accept(2, next));
  t.like(await ask(1, prepare(3)), { vote: { host: hostId(1), on: { ballot: { round: 2 } } } });
  t.like(await ask(1, prepare(1)), { reply: { kind: 'conflict' }, vote: undefined });
  hosts[1].signer = fakeSigner(hostId(2));
  await t.throwsAsync(ask(1, prepare(4)), { code: 'INTERNAL' });
});

test('a vote from before a lost disk makes no majority with one that knows of the loss', async (t) => {
  const { hosts, ask, network } = open();
  await ask(1, prepare(0), 1);
  network.kill(hostId(2));
  await t.throwsAsync(hosts[1].chain.agree(newest, next), { code: 'QUORUM_MISSED' });
});

const recover = (host) => {
  host.votesFrom = () => votesUnknown;
  const reborn = rebirth(host);
  return until('it has recovered', () => host.calls[0] ?? reborn.look());
};

test('a reborn voter brings about the newest layout that another has accepted', async (t) => {
  for (const [older, newer] of [
    [1, 2],
    [2, 1],
  ]) {
    const { hosts, ask } = open();
    await ask(older, accept(500, rival));
    await ask(newer, accept(501, next));
    hosts[0].chain.agree = async (_previous, layout) => layout;
    t.deepEqual(await recover(hosts[0]), ['agreed', 'next']);
    t.like(await hosts[0].vote(), { promised: { round: 502 }, accepted: { ballot: { round: 502 } } });
  }
});

test('a reborn voter needs both others, and takes a life above any that they know', async (t) => {
  const { hosts, ask, network } = open();
  await ask(1, prepare(0), 700);
  await hosts[3].chain.ask(hostId(1), newest, { kind: 'prepare', ballot: ballot(0, hostId(3)) }, 5);
  hosts[0].runtime.chance = { random: () => 0.5 };
  network.cut((_from, to) => to === hostId(2));
  const recovered = recover(hosts[0]);
  await steadyTimers.sleep(1_000);
  t.deepEqual([hosts[0].calls, await hosts[0].vote()], [[], undefined]);
  network.cut(() => false);
  t.deepEqual(await recovered, ['recalled', 3, 3]);
  // After the first attempt it has tried at 100, 300, 700 and 1,500 ms.
  t.like(await hosts[0].vote(), { accepted: null, lives: { [hostId(0)]: 704, [hostId(3)]: 5 } });
});
