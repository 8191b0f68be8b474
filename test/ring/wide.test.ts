import test from 'ava';
import { hasQuorum } from '../../agent/register/quorum.ts';
import { emptyHistory } from '../../agent/ring/layout-history.ts';
import { ownerIndex } from '../../agent/ring/owner-index.ts';
import { mayCopy } from '../../agent/ring/settling.ts';
import { rowPartitionsOf, wideReplicasOf } from '../../agent/ring/wide.ts';
import { hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

/** One host per word, in that zone. */
const layoutOf = (zones, bits = 8) => {
  const members = zones.split(' ').map((zone, at) => ({ ...memberOf(hostId(at + 1)), zone }));
  return layoutAfter(firstLayout(members[0], bits), members, '');
};
const indexOf = (...live) => {
  const index = ownerIndex(hostId(1));
  index.update({ ...emptyHistory, live });
  return index;
};
const wideSets = (index) =>
  Array.from({ length: rowPartitionsOf({ partitionBits: 8 }) - 256 }, (_, at) => index.sets(256 + at)[0]);

test('wide: every wide partition keeps its quorum without any 2 of 7 hosts', (t) => {
  for (const zones of ['a a a a a a a', 'a a a b b b b', 'a a a b b c c', 'a b c d e f g']) {
    const layout = layoutOf(zones);
    const sets = wideSets(indexOf(layout));
    for (const first of layout.members)
      for (const second of layout.members)
        t.true(hasQuorum(sets, { has: (host) => host !== first.hostId && host !== second.hostId }));
  }
});

test('wide: five owners are not used where they would make one zone or rack indispensable', (t) => {
  const expected = { a: 1, 'a b c d': 3, 'a a b b c': 5, 'a a a a a b c': 3, 'a/1 a/1 a/1 a/2 a/3': 3 };
  for (const [zones, owners] of Object.entries(expected))
    t.is(wideReplicasOf(layoutOf(zones)), owners, zones);
});

test('wide: after two hosts are forced out, a quorum still meets every earlier quorum', (t) => {
  const old = layoutOf('a a a a a');
  const gone = old.members.slice(3).map((member) => member.hostId);
  for (const { owners, quorum } of wideSets(
    indexOf(old, layoutAfter(old, old.members.slice(0, 3), '', gone)),
  ))
    t.deepEqual([owners.length, quorum], [3, 3]);
});

test('wide: copying waits until a quorum of the old wide owners knows the new layout', (t) => {
  const old = layoutOf('a a a a a', 0);
  const live = [old, layoutAfter(old, old.members, '')];
  const index = indexOf(...live);
  const may = (acked) => {
    const ack = Object.fromEntries(acked.map((host) => [host, live[1].version]));
    return mayCopy({ live, progress: { ack, sync: {}, syncAck: {} } }, index, acked[0], () => false);
  };
  t.false(may(index.owners(0).slice(0, 2)));
  t.true(may(index.owners(0)));
});

test('wide: a host does not wait for the old owners of partitions that it does not get', (t) => {
  const old = layoutOf('a a a a a');
  const live = [old, layoutAfter(old, old.members.slice(1), '')];
  const may = (host) => mayCopy({ ...emptyHistory, live }, indexOf(...live), host.hostId, () => false);
  t.deepEqual(old.members.slice(0, 2).map(may), [true, false]);
});
