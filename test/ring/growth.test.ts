import test from 'ava';
import { balance } from '../../agent/ring/balance.ts';
import { checkPartitionCount, planGrowth } from '../../agent/ring/growth.ts';
import { digestOf, faultOf, nextLayout } from '../../agent/ring/layout.ts';
import { emptyHistory } from '../../agent/ring/layout-history.ts';
import { planLayout } from '../../agent/ring/layout-plan.ts';
import { countMoves } from '../../agent/ring/layout-report.ts';
import { ownerIndex } from '../../agent/ring/owner-index.ts';
import { partitionOf } from '../../agent/ring/partition.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const membersOf = (hosts) => Array.from({ length: hosts }, (_, at) => memberOf(hostId(at)));
const layoutOf = (hosts) => layoutAfter(firstLayout(memberOf(hostId(0)), 8), membersOf(hosts), '');
const after = (previous, partitioning, members = previous.members) =>
  nextLayout(previous, { members, partitioning, reason: '', atMs: 1, by: hostId(0) });
const plan = (now, hosts, more = {}) =>
  planGrowth(now, { hosts, hostsBefore: hosts, replicas: 3, ...more }, defaultSettings);
const doubled = { partitionBits: 9, growth: { splits: 1, from: 256, placed: 288 } };

test('growth: a split leaves a key in its partition p, or moves it to p plus the old count', (t) => {
  for (let splits = 0; splits < 6; splits++) {
    const count = 256 << splits;
    const moves = Array.from({ length: 400 }, (_, at) => {
      return partitionOf(`key ${at}`, 9 + splits, splits + 1) - partitionOf(`key ${at}`, 8 + splits, splits);
    });
    t.true(moves.every((move) => move === 0 || move === count));
    t.true(Math.abs(moves.filter(Boolean).length - 200) < 40);
  }
});

test('growth: the count follows the hosts, from 256 to 16,384', (t) => {
  const counts = { 1: 256, 24: 256, 25: 512, 48: 512, 49: 1_024, 300: 4_096, 1000: 16_384, 5000: 16_384 };
  for (const [hosts, count] of Object.entries(counts))
    t.is(2 ** (plan({ partitionBits: 8 }, Number(hosts))?.partitionBits ?? 8), count, `${hosts} hosts`);
});

test('growth: a step places a sixteenth, or all where a small cluster becomes a large one', (t) => {
  t.deepEqual(plan({ partitionBits: 8 }, 25), doubled);
  t.is(plan({ partitionBits: 8 }, 48, { hostsBefore: 3 }).growth.placed, 512);
  t.like(plan(doubled, 25, { partitionBits: 12 }), { partitionBits: 9, growth: { placed: 320 } });
});

test('growth: 100 hosts reach an even balance, and no version moves more than an eighth of the data', (t) => {
  let { members, assignment } = balance(membersOf(100), 3, { partitionBits: 8 });
  let layout = after(layoutOf(1), { partitionBits: 8 }, members);
  for (let next = plan(layout, 100); next; next = plan(layout, 100)) {
    const balanced = balance(members, 3, { ...next, before: members });
    t.true(countMoves(assignment, balanced.assignment) <= (3 * 2_048) / 8);
    ({ members, assignment } = balanced);
    const following = after(layout, next, members);
    t.is(faultOf(layout, following), undefined);
    layout = following;
  }
  t.deepEqual(layout.growth, { splits: 3, from: 256, placed: 2_048 });
  const loads = Object.values(Object.groupBy(assignment.owners, (owner) => owner)).map(
    ({ length }) => length,
  );
  t.true(Math.max(...loads) <= (1.1 * 3 * 2_048) / 100);
});

test('growth: an older version gives a new partition the owners of the one that it was split from', (t) => {
  const old = layoutOf(9);
  const [before, during] = [[old], [old, after(old, doubled)]].map((live) => {
    const index = ownerIndex(hostId(0));
    index.update({ ...emptyHistory, live });
    return index;
  });
  const moved = [];
  for (let partition = 0; partition < 512; partition++) {
    const [older, newer] = during.sets(partition);
    t.deepEqual(older.owners, before.owners(partition % 256));
    t.deepEqual(during.wide(partition, 6)[0], before.wide(partition % 256, 6)[0]);
    if (older.owners.join() !== newer.owners.join()) moved.push(partition);
  }
  t.true(moved.length > 16 && moved.every((partition) => partition >= 256 && partition < 288));
  for (let wide = 0; wide < 32; wide++) t.deepEqual(during.owners(512 + wide), before.owners(256 + wide));
});

test('growth: a version that takes partitions back, or numbers them another way, is refused', (t) => {
  const old = layoutOf(3);
  const grown = after(old, doubled);
  const withGrowth = (growth) => ({ partitionBits: 9, growth: { ...doubled.growth, ...growth } });
  t.truthy(faultOf(old, after(old, { partitionBits: 9 })));
  t.truthy(faultOf(grown, after(grown, { partitionBits: 8 })));
  for (const wrong of [{ splits: 2 }, { from: 128 }, { placed: 287 }, { placed: 513 }]) {
    t.truthy(faultOf(grown, after(grown, withGrowth(wrong))));
    t.not(digestOf(after(old, withGrowth(wrong))), digestOf(grown));
  }
});

test('growth: it waits until all hosts are upgraded and none is down or nearly full', (t) => {
  const newest = layoutOf(25);
  const hosts = newest.members.map(({ hostId }) => ({
    hostId,
    isRostered: true,
    aliveForMs: 1,
    deadForMs: 0,
  }));
  const world = { newest, hosts, isSettled: true, blockers: [], wishes: {}, mayGrow: true };
  const draft = (change) => planLayout({ ...world, ...change }, defaultSettings).draft;
  t.like(draft({}), { partitioning: doubled, reason: 'partitions: 288 of 512 placed' });
  t.is(draft({ mayGrow: false }), undefined);
  t.is(draft({ hosts: hosts.with(0, { ...hosts[0], fill: 0.86 }) }), undefined);
  t.is(draft({ hosts: hosts.with(0, { ...hosts[0], aliveForMs: 0, deadForMs: 1 }) }), undefined);

  const joining = { ...hosts[0], hostId: hostId(99), offer: { name: 'new', zone: 'z', capacityBytes: 1e12 } };
  t.is(draft({ hosts: [...hosts, joining] }), undefined, 'a host that is about to join shares the next step');
  t.regex(
    draft({ hosts: [...hosts, { ...joining, aliveForMs: 60_000 }] }).reason,
    /^joined: new; partitions/,
  );

  const empty = hosts.map((host) => ({ ...host, fill: 0.009 }));
  t.is(draft({ hosts: empty }).reason, 'partitions: 512 of 512 placed');
  t.is(draft({ hosts: empty.with(0, { ...hosts[0], fill: 0.01 }) }).reason, 'partitions: 288 of 512 placed');
});

test('growth: an operator may ask for a power of two from the current count up to what the hosts can own', (t) => {
  for (const count of [256, 512, 2_048]) t.notThrows(() => checkPartitionCount(layoutOf(3), count));
  for (const count of [0, 128, 300, 512.5, 4_096, Number.NaN])
    t.throws(() => checkPartitionCount(layoutOf(3), count), {
      code: 'BAD_REQUEST',
      message: /from 256.* to 2048/,
    });
  t.throws(() => checkPartitionCount(layoutOf(100), 32_768), { message: /to 16384/ });
});
