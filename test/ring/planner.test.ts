/** When a host looks at the layout, and when it proposes the next version. */
import test from 'ava';
import { acceptorsOf } from '../../agent/ring/layout.ts';
import { ownerIndex } from '../../agent/ring/owner-index.ts';
import { planner } from '../../agent/ring/planner.ts';
import { pulse } from '../../agent/ring/pulse.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { fakeRuntime } from '../fake/http.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { fakeLog, fakeRoster, hostId } from '../membership/fake-network.ts';
import { testMembers } from '../table/network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

useVirtualTime(test);

const first = firstLayout(memberOf(hostId(0)), 6);
const newest = layoutAfter(
  first,
  [0, 1, 2].map((at) => memberOf(hostId(at))),
  '',
);
const line = acceptorsOf(newest);
const progress = { ack: {}, sync: {}, syncAck: {} };

const open = (self, held = { replicas: { value: 2 } }, agree = () => new Promise(() => {}), known = line) => {
  const [members, roster, proposedAtMs] = [testMembers(self, line), fakeRoster(known), []];
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => 0 };
  const world = {
    self,
    members,
    roster,
    runtime: { clock, chance: { random: () => 0.5 } },
    log: fakeLog(),
    index: ownerIndex(self),
    wishes: { held },
    history: () => ({ live: [newest], progress }),
    mayGrow: () => true,
    mayRetain: () => true,
    maySpreadVoters: () => true,
    hostInMaintenance() {},
    isRostered: roster.has,
    wasRostered: roster.hasHad,
    isReachable: members.isReachable,
    agree: () => proposedAtMs.push(clock.nowMs) && agree(),
  };
  const plan = planner(world, defaultSettings);
  const lookAt = async (...times) => {
    for (clock.nowMs of times) await new Promise((resolve) => setImmediate(resolve, plan.look(newest)));
    return proposedAtMs;
  };
  return Object.assign(world, plan, { clock, lookAt });
};

test('reachable members propose three seconds apart, each one version at a time', async (t) => {
  const hosts = [...line, line[2], hostId(3), line[0]].map((self) => open(self));
  hosts[3].members.set(line[0], 'dead');
  hosts[5].roster.remove(line[0]);
  const proposed = await Promise.all(hosts.map(({ lookAt }) => lookAt(1_000, 3_999, 4_000, 6_999, 7_000)));
  t.deepEqual(proposed, [[1_000], [4_000], [7_000], [4_000], [], []]);
});

test('the wait to propose begins again when the plan has changed or lapsed', async (t) => {
  for (const value of [1, 3]) {
    const { lookAt, wishes } = open(line[1]);
    for (wishes.held.replicas.value of [2, value]) await lookAt(0);
    wishes.held.replicas.value = 2;
    t.deepEqual(await lookAt(2_000, 4_999, 5_000), [5_000]);
  }
});

test('a failed proposal is repeated after doubling waits, until the host stops', async (t) => {
  const { lookAt, stop } = open(line[0], undefined, () => Promise.reject(new Error('no majority')));
  await lookAt(0, 99, 100, 299, 300);
  stop();
  t.deepEqual(await lookAt(9_000), [0, 100, 300]);
});

test('the ring stays alert for a change, a dead host, maintenance and a version that settles', (t) => {
  const hosts = [0, 1, 2, 3].map(() => open(line[1], {}));
  hosts[1].members.set(line[0], 'dead');
  hosts[2].hostInMaintenance = () => line[0];
  hosts[3].history = () => ({ live: [first, newest], progress });
  const alert = [...hosts, open(line[1]), open(hostId(3))].map(({ look }) => look(newest));
  t.deepEqual(alert, [false, true, true, true, true, false]);
});

test('suspicion does not interrupt the time to join, and a host without a card is waited for a minute', (t) => {
  const { members, roster, clock, planNext } = open(line[0], {});
  for (const at of [3, 4]) roster.add(hostId(at));
  const coming = ['alive', 'suspect', 'alive'].map((state) => {
    clock.nowMs += 1_000;
    members.set(hostId(3), state, '1.0.0');
    return planNext(newest).coming;
  });
  t.deepEqual(
    coming,
    [9_999, 9_000, 8_000].map((dueInMs) => [{ hostId: hostId(3), change: 'join', dueInMs }]),
  );
  for (const state of ['draining', 'alive']) members.set(hostId(3), state, '1.0.0');
  clock.nowMs = 60_999;
  t.is(planNext(newest).draft, undefined);
  clock.nowMs++;
  t.is(planNext(newest).draft.reason, `joined: ${hostId(3)}`);
});

test('a member whose admission is not known yet stays as long as a dead one, and a removed one goes at once', (t) => {
  const [lagging, informed] = [open(line[0], {}, undefined, line.slice(0, 2)), open(line[0], {})];
  informed.roster.remove(line[2]);
  const removal = `removed: ${line[2]}`;
  t.is(informed.planNext(newest).draft.reason, removal);
  const reasons = [0, defaultSettings.deadRemoveMs - 1, defaultSettings.deadRemoveMs].map((nowMs) => {
    lagging.clock.nowMs = nowMs;
    return lagging.planNext(newest).draft?.reason;
  });
  t.deepEqual(reasons, [undefined, undefined, removal]);
});

test('the fullest host decides whether partitions are placed at once, in steps, or not at all', (t) => {
  const { members, planNext } = open(line[0], { partitionBits: { value: 7 } });
  const reasons = [9, 10, 850, 851].map((used) => {
    for (const [at, storageUsedBytes] of [0, used, 0].entries())
      members.get(line[at]).vitals = { storageUsedBytes, storageFreeBytes: 1_000 - storageUsedBytes };
    return planNext(newest).draft?.reason;
  });
  t.deepEqual(reasons, [...[128, 72, 72].map((placed) => `partitions: ${placed} of 128 placed`), undefined]);
});

for (const [title, expected, { keeper, ...more }] of [
  ['a quiet ring beats once a second', [3, 1, 0], {}],
  ['a large quiet ring beats less often', [2, 1, 0], { hostCount: () => 80 }],
  ['a lone host sends no news', [3, 0, 0], { isHeard: () => false }],
  ['a host that copies beats at every tick', [21, 1, 0], { settle: { look() {}, isRunning: true } }],
  ['a host with a plan beats at every tick', [21, 1, 0], { plan: { look: () => true } }],
  ['a host without its votes beats at every tick', [21, 1, 0], { keeper: { votesFrom: 4 } }],
  ['a host that lost the chain asks for it at every tick', [21, 0, 21], { keeper: { isLost: true } }],
])
  test(title, async (t) => {
    let [looks, news, bootstraps] = [0, 0, 0];
    const idle = { look: () => false };
    const world = {
      runtime: fakeRuntime(),
      keeper: { history: { live: [newest], progress }, votesFrom: 3, acknowledge: async () => {}, ...keeper },
      report: () => t.fail,
      spread: { ...idle, compare() {}, repeat: () => news++, bootstrap: () => bootstraps++ },
      settle: idle,
      recall: idle,
      plan: idle,
      moving: { look: () => looks++ },
      newest: () => newest,
      hostCount: () => 3,
      isPaused: () => false,
      isHeard: () => true,
    };
    const beats = pulse({ ...world, ...more }, { tickMs: 100 });
    for (const step of [beats.look, beats.start, beats.start]) step();
    steadyTimers.after(2_050, beats.stop);
    await steadyTimers.sleep(5_000).then(beats.look);
    t.deepEqual([looks, news, bootstraps], expected);
  });
