import { setImmediate as settle } from 'node:timers/promises';
import test from 'ava';
import { ballotSource } from '../../agent/register/ballot.ts';
import { layoutCodec } from '../../agent/ring/layout.ts';
import { layoutStore, votesUnknown } from '../../agent/ring/layout-store.ts';
import { retryCapMs } from '../../agent/ring/limits.ts';
import { rebirth, versionOfLife } from '../../agent/ring/rebirth.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { fakeRuntime } from '../fake/http.ts';
import { hostId } from '../membership/fake-network.ts';
import { ballot } from '../register/make.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const [self, b, c] = [1, 2, 3].map(hostId);
const members = [self, b, c].map((host) => memberOf(host));
const second = layoutAfter(firstLayout(members[0], 3), members, 'join');
const third = (reason) => layoutAfter(second, members, reason);
const vote = (round) => ({
  ballot: ballot(round, b),
  value: layoutCodec.encode(third(`round ${round}`)),
  lineage: [],
});
const promise = (accepted = null, lives = {}) => ({ reply: { kind: 'promise', accepted }, lives });

const open = (answers, overrides = {}) => {
  const [asked, outcomes] = [[], []];
  const store = layoutStore(memoryKeyValue(), self);
  let nowMs = 0;
  const { look, stop } = rebirth({
    self,
    store,
    log: fakeRuntime().log,
    runtime: { chance: { random: () => 0.5 }, clock: { monotonicMs: () => nowMs } },
    chain: {
      ballots: ballotSource(self, () => 0.5),
      async ask(to, _layout, request, life) {
        asked.push({ to, life, ...request });
        return answers[to] ?? Promise.reject(new Error('down'));
      },
      agree: async (_previous, layout) => layout,
    },
    newest: () => second,
    votesFrom: () => votesUnknown,
    recalled: async (version, life) => outcomes.push([version, versionOfLife(life)]),
    agreed: async ({ reason }) => outcomes.push(reason),
    ...overrides,
  });
  const lookAfter = async (ms) => {
    nowMs += ms;
    look();
    look();
    for (let step = 0; step < 5; step++) await settle();
  };
  const stored = async () => (await store.vote(3, (state) => ({ state, held: state }))).held;
  return { asked, outcomes, lookAfter, stop, stored };
};

test('vote recall: the highest vote of the others is taken under a new ballot and brought about', async (t) => {
  for (const [ofB, ofC] of [
    [vote(1), vote(2)],
    [vote(2), vote(1)],
    [vote(2), null],
  ]) {
    const rig = open({ [b]: promise(ofB, { [b]: 4 }), [c]: promise(ofC, { [b]: 2, [c]: 3 }) });
    await rig.lookAfter(0);
    const { promised, accepted, lives } = await rig.stored();
    t.deepEqual(rig.outcomes, ['round 2']);
    t.deepEqual(
      rig.asked.toSorted((x, y) => x.to.localeCompare(y.to)),
      [b, c].map((to) => ({ to, life: 1, kind: 'prepare', ballot: promised })),
    );
    t.deepEqual(accepted.ballot, promised);
    t.deepEqual(lives, { [self]: 1, [b]: 4, [c]: 3 });
  }
});

for (const [title, answer, life, round] of [
  ['is down', undefined, 2, 0],
  ['promised a higher ballot', { reply: { kind: 'conflict', promised: ballot(500, c) } }, 2, 500],
  ['knows a later life of the other voter', promise(null, { [b]: 1 }), 2, 0],
  ['knows a later life of this host', promise(null, { [self]: 7 }), 8, 0],
])
  test(`vote recall: if a voter ${title}, the host pauses and asks in a new life`, async (t) => {
    const answers = { [b]: promise(), [c]: answer };
    const { lookAfter, asked, outcomes } = open(answers);
    await lookAfter(0);
    await lookAfter(0);
    t.deepEqual([asked.length, outcomes], [2, []]);
    answers[c] = promise();
    await lookAfter(retryCapMs);
    t.deepEqual([asked[2].life, outcomes], [life, [[3, 3]]]);
    t.true(asked[2].ballot.round > round);
  });

test('vote recall: a version that is decided meanwhile is given up for the next', async (t) => {
  const rig = open(
    { [b]: promise(), [c]: promise() },
    { newest: () => (rig.asked.length ? third('') : second) },
  );
  await rig.lookAfter(0);
  await rig.lookAfter(retryCapMs);
  t.deepEqual([rig.asked[2].life, rig.outcomes], [1, [[4, 4]]]);
});

test('vote recall: a host that has stopped, knows its votes or has no layout asks nobody', async (t) => {
  const rigs = [open({}), open({}, { votesFrom: () => 3 }), open({}, { newest: () => undefined })];
  rigs[0].stop();
  for (const { lookAfter, asked } of rigs) {
    await lookAfter(0);
    t.deepEqual(asked, []);
  }
});
