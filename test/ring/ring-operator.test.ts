import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { balance } from '../../agent/ring/balance.ts';
import { fairShares } from '../../agent/ring/fair-share.ts';
import { moving } from '../../agent/ring/moving.ts';
import { ownerIndex } from '../../agent/ring/owner-index.ts';
import { ringOperator } from '../../agent/ring/ring-operator.ts';
import { digestOfWishes, mergeWishes, pruneWishes } from '../../agent/ring/wishes.ts';
import { parsePlace, spreadCaps } from '../../agent/ring/zone.ts';
import { fakeLog, hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const [a, b, c, d] = [0, 1, 2, 3].map(hostId);
const membersOf = (...hosts) => hosts.map((host) => memberOf(host));
const one = firstLayout(memberOf(c), 3);
const three = layoutAfter(one, membersOf(a, b, c), 'joined');
const two = layoutAfter(three, membersOf(a, b), 'removed');

const open = (live, more = {}) => {
  const history = { live, progress: { ack: { [a]: 3 }, sync: { [a]: 2 }, syncAck: { [a]: 1 } } };
  const [index, wished] = [ownerIndex(a), []];
  index.update(history);
  const world = {
    self: a,
    index,
    log: fakeLog(),
    clock: { wallMs: () => 7 },
    store: { kept: () => [one, ...live] },
    wishes: { held: more.held ?? {}, wish: (name, value) => wished.push([name, value]) },
    formats: fixedFormats(),
    moving: { now: null },
    history: () => history,
    newest: () => live.at(-1),
    heldZones: () => [],
    isRostered: () => true,
    agreeSoon() {},
    impose: (layout) => live.push(layout) > 0,
  };
  return { ...ringOperator({ ...world, ...more }), index, wished };
};

test('a host without a layout reports nothing, and cannot plan', (t) => {
  const ring = open([]);
  t.like(ring.describe(), { newest: 0, oldest: 0, partitionsWanted: 0, settled: false, paused: null });
  t.deepEqual([ring.describe().members, ring.retained()], [[], []]);
  t.throws(ring.plan, { code: 'BUSY' });
});

test('the report has the loads of the newest version, and the progress of all live ones', (t) => {
  const held = { paused: { value: 1, by: 'ada', atMs: 5 }, partitionBits: { value: 5 } };
  t.deepEqual(open([one, three, two], { held }).describe(), {
    newest: 3,
    oldest: 1,
    partitionBits: 3,
    partitionsPlaced: 8,
    partitionsWanted: 32,
    replicas: 2,
    replicasWanted: 3,
    members: [a, b].map((hostId) => ({ hostId, zone: 'z', capacityBytes: 1e12, partitions: 8 })),
    progress: [
      { hostId: a, ack: 3, sync: 2, syncAck: 1 },
      ...[b, c].map((hostId) => ({ hostId, ack: 0, sync: 0, syncAck: 0 })),
    ],
    settled: false,
    paused: { by: 'ada', atMs: 5 },
    heldZones: [],
    moving: null,
  });
});

test('the plan counts what a replacement would copy, and has no next version without storage', (t) => {
  const planOf = (members) => {
    const draft = { members, replicasWanted: 3, partitioning: { partitionBits: 3 }, reason: 'why' };
    return open([one], { planNext: () => ({ draft, hold: 'paused', coming: [] }) }).plan();
  };
  t.deepEqual(planOf([memberOf(a, 0)]), { next: null, hold: 'paused', coming: [], pairs: 8 });
  const members = [
    { hostId: a, partitions: 8, partitionsNow: 0 },
    { hostId: c, partitions: 0, partitionsNow: 8 },
  ];
  const next = { version: 2, reason: 'why', replicas: 1, members, partitionsToMove: 8 };
  t.deepEqual(planOf([memberOf(a), memberOf(b, 0)]).next, next);
});

test('replicas are 1 to 7, and only a drained host is released, once', async (t) => {
  const held = { [`drain/${b}`]: { value: 1 }, [`drain/${c}`]: { value: 2 } };
  const ring = open([three], { held });
  for (const count of [0, 8, 2.5]) await t.throwsAsync(ring.setReplicas(count), { code: 'BAD_REQUEST' });
  await t.throwsAsync(ring.setPartitions(12), { code: 'BAD_REQUEST' });
  for (const count of [1, 7]) await ring.setReplicas(count);
  t.deepEqual(await Promise.all([a, b, c].map(ring.release)), [false, true, true]);
  t.deepEqual(ring.wished.flat(), ['replicas', 1, 'replicas', 7, `drain/${b}`, 2]);
  t.false(await open([three], { held, formats: fixedFormats(4) }).release(b));
});

test('force refuses a stranger, the host itself, the last storage, and a layout that has changed', async (t) => {
  const witnessed = layoutAfter(one, [memberOf(a, 0), memberOf(c)], '');
  await t.throwsAsync(open([three]).force(d), { code: 'NOT_FOUND' });
  await t.throwsAsync(open([three]).force(a), { code: 'CONFLICT' });
  await t.throwsAsync(open([witnessed]).force(c), { code: 'CONFLICT' });
  await t.throwsAsync(open([three], { impose: () => false }).force(c), { code: 'CONFLICT' });
});

test('force takes back the hosts that were leaving, if no other has storage', async (t) => {
  const moved = layoutAfter(three, membersOf(d), 'moved');
  const after = async (live, host, more?) => {
    await open(live, more).force(host);
    return live.at(-1).members.map(({ hostId }) => hostId);
  };
  t.deepEqual(await after([three, moved], d), [a, b, c]);
  t.deepEqual(await after([three, moved], d, { isRostered: (host) => host !== b }), [a, c]);
  t.deepEqual(await after([three, two], b), [a]);
  t.throws(() => open([moved]).checkForce(d), { message: /no other host holds the data/ });
});

test('force follows an ordinary removal that wins the vote, unless that has settled', async (t) => {
  const [live, votes] = [[three], [two]];
  const ring = open(live, { agreeSoon: () => votes.pop() });
  for (const _ of [1, 2]) await ring.force(c);
  const entry = { version: 4, reason: `forced out: ${c}`, atMs: 7, hostId: a, hosts: 2, forced: true };
  t.like(ring.history(), [entry, { forced: false }, { live: true }, { live: false }]);
  const wide = [
    { layoutVersion: 2, owners: [a, b, c], gone: [c] },
    ...[3, 4].map((layoutVersion) => ({ layoutVersion, owners: [a, b], gone: [] })),
  ];
  t.deepEqual(open(live).index.wide(0, Infinity), wide);
  t.is(open(live).index.wide(0, 2)[0].owners.length, 2);
  const settling = [three];
  await open(settling, { agreeSoon: () => void settling.fill(two) }).force(c);
  t.deepEqual(settling, [two]);
});

test('the time left follows the pace of the last 20 seconds, of rows or bytes, whichever takes longer', (t) => {
  let [nowMs, left] = [0, undefined];
  const syncer = { progress: () => left, held: () => ({ rows: 2, bytes: 3 }) };
  const copy = moving({ monotonicMs: () => nowMs }, [syncer, syncer, {}]);
  const at = (seconds, rows, bytes, copies = true) => {
    [nowMs, left] = [seconds * 1_000, { rows, bytes }];
    copy.look(copies);
    return copy.now?.secondsLeft;
  };
  copy.look(true);
  t.deepEqual([copy.now, copy.held], [null, { rows: 4, bytes: 6 }]);
  t.deepEqual(
    [at(1, 100, 50), at(1.5, 90, 50), at(2, 100, 45), at(3, 80, 45), at(4, 20, 0)],
    [null, null, null, 18, 1],
  );
  t.deepEqual(copy.now, { rowsLeft: 40, bytesLeft: 0, secondsLeft: 1 });
  for (let seconds = 4.5; seconds < 22; seconds += 0.5) at(seconds, 20, 0);
  t.deepEqual([at(22, 20, 0), at(23, 20, 0), at(24, 10, 0, false), at(25, 5, 0)], [7, null, undefined, null]);
});

test('a fair share follows the capacity, as far as zones, racks and hosts may hold more copies', (t) => {
  const shares = (zones, weights) => {
    const places = zones.split(' ').map(parsePlace);
    const hosts = places.map((place, at) => ({ place, weight: weights[at] }));
    return fairShares(hosts, 3, 60, spreadCaps(places, 3));
  };
  t.deepEqual(shares('a a a a', [9, 1, 1, 2]), [60, 30, 30, 60]);
  t.deepEqual(shares('a a b c', [9, 3, 1, 1]), [45, 15, 60, 60]);
  t.deepEqual(shares('a/1 a/1 a/2 a/3 a/4', [9, 3, 1, 1, 1]), [45, 15, 40, 40, 40]);
  t.deepEqual(shares('a b b b', [90, 1, 1, 1]), [60, 40, 40, 40]);
});

test('a weight follows a new capacity, and a newcomer starts with that of its zone', (t) => {
  const host = (hostId, zone, capacityBytes, weight?) => ({ hostId, zone, capacityBytes, weight });
  const before = [host(a, 'x/1', 10, 20), host(b, 'y', 10, 60), host(d, 'z', 0, 0)];
  const drafts = [host(d, 'z', 10), host(c, 'x/2', 5), host(a, 'x/1', 30), host(b, 'y', 10)];
  const { members } = balance(drafts, 4, { partitionBits: 3, before });
  t.deepEqual(
    members.map(({ weight }) => weight),
    [60, 60, 10, 40],
  );
});

test('requested changes merge by sequence and then by host, and few about strangers are kept', (t) => {
  const ordered = [
    [1, b],
    [2, a],
    [2, b],
  ].map(([sequence, host]) => ({ paused: { sequence, host } }));
  for (const [at, held] of ordered.entries()) {
    for (const told of ordered.slice(0, at + 1)) t.is(mergeWishes(held, told), held);
    for (const told of ordered.slice(at + 1)) t.deepEqual(mergeWishes(held, told), told);
  }
  t.is(new Set(ordered.map(digestOfWishes)).size, 3);
  const drains = Array.from({ length: 102 }, (_, at) => [`drain/${hostId(at)}`, ordered[0].paused]);
  const all = Object.fromEntries(drains);
  t.is(digestOfWishes(all), digestOfWishes(Object.fromEntries(drains.toReversed())));
  const roster = { isRostered: (host) => host === a, wasRostered: () => false };
  t.deepEqual(Object.entries(pruneWishes(all, roster)), drains.slice(0, 101));
});
