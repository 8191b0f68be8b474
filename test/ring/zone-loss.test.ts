/** What the owners of a layout survive, in clusters of many shapes with three zones or more. */
import test from 'ava';
import { emptyHistory } from '../../agent/ring/layout-history.ts';
import { ownerIndex } from '../../agent/ring/owner-index.ts';
import { rowPartitionsOf } from '../../agent/ring/wide.ts';
import { parsePlace } from '../../agent/ring/zone.ts';
import { codes, fragmentCount } from '../../proto/policy.ts';
import { firstLayout, layoutAfter } from './make.ts';
import { membersOf, mostInOneZone, nameOf, shapes } from './shapes.ts';

const partitionBits = 4;
const indexOf = (members, replicas = 3) => {
  const first = { ...firstLayout(members[0], partitionBits), replicasWanted: replicas };
  const index = ownerIndex(members[0].hostId);
  index.update({ ...emptyHistory, live: [layoutAfter(first, members, '')] });
  return index;
};
const partitions = (length) => Array.from({ length }, (_, partition) => partition);
const storing = (members) => members.filter(({ capacityBytes }) => capacityBytes > 0);

/** Can so many hosts be picked with at most `cap` in each zone? */
const isPossible = (members, count, cap) =>
  Map.groupBy(storing(members), ({ zone }) => parsePlace(zone).zone)
    .values()
    .reduce((sum, { length }) => sum + Math.min(length, cap), 0) >= count;

const survivesEveryZone = (members, index, count) =>
  partitions(count)
    .flatMap(index.sets)
    .every(({ owners, quorum }) => owners.length - mostInOneZone(members, owners) >= quorum);

test('zone loss: every ordinary and wide partition keeps its quorum', (t) => {
  for (const members of shapes(100))
    t.true(survivesEveryZone(members, indexOf(members), rowPartitionsOf({ partitionBits })), nameOf(members));
});

test('zone loss: wide partitions have five owners wherever five can survive it', (t) => {
  for (const members of shapes(100).filter((some) => !nameOf(some).includes('/')))
    t.is(
      indexOf(members).owners(2 ** partitionBits).length,
      isPossible(members, 5, 2) ? 5 : 3,
      nameOf(members),
    );
});

test('zone loss: more replicas survive it wherever any placement could', (t) => {
  for (const members of shapes(30))
    for (const wanted of [4, 5, 6, 7]) {
      const replicas = Math.min(wanted, storing(members).length);
      t.is(
        survivesEveryZone(members, indexOf(members, wanted), 2 ** partitionBits),
        isPossible(members, replicas, Math.floor((replicas - 1) / 2)),
        `${replicas} in ${nameOf(members)}`,
      );
    }
});

const isDecodable = (members, index, code) =>
  partitions(2 ** partitionBits).every(
    (partition) =>
      mostInOneZone(members, index.wide(partition, fragmentCount(code))[0].owners) <= code.parity,
  );

test('zone loss: a stripe survives it wherever one fragment on each host can', (t) => {
  for (const members of shapes(60)) {
    const index = indexOf(members);
    for (const code of codes.filter((one) => fragmentCount(one) <= storing(members).length))
      t.is(
        isDecodable(members, index, code),
        isPossible(members, fragmentCount(code), code.parity),
        nameOf(members),
      );
  }
});

test('zone loss: a zone of one host is enough for ec-2-1, and ec-4-2 needs two', (t) => {
  const survivors = (shape) =>
    codes
      .filter((code) => isDecodable(membersOf(shape), indexOf(membersOf(shape)), code))
      .map(({ data }) => data);
  t.deepEqual(['8+8+1', '8+8+2', '8+8+8', '4+4+4+4'].map(survivors), [
    [2],
    [2, 4],
    [2, 4, 6],
    [2, 4, 6, 8, 10],
  ]);
});
