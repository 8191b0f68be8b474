import test from 'ava';
import { logQuorum } from '../../../agent/cluster/loss/quorums.ts';
import { lastCopiesOn, whyNeeded } from '../../../agent/cluster/loss/spare.ts';
import { lossOf, ofKind, unreadableIn } from '../../../agent/cluster/loss/without.ts';
import { prng } from '../../sim/prng.ts';
import { clusterOf, ec } from './rig.ts';

const among = (hosts) => (host) => hosts.split(' ').includes(host);
const nobody = () => false;

test('without: the answer is that of counting every quorum, and what is lost has stopped', (t) => {
  const random = prng(12);
  for (let round = 0; round < 30; round++) {
    const zones = Array.from({ length: random.pick([1, 2, 3, 5, 9]) }, () => random.pick([...'abcd']));
    const { ids, quorums } = clusterOf(zones, { replicas: random.pick([1, 2, 3, 4, 5]), codes: [ec(4, 2)] });
    const away = ids.filter(() => random.chance(0.35));
    const left = ({ hosts }) => hosts.filter((host) => !away.includes(host)).length;
    const { stopped, lost } = lossOf(quorums)((host) => away.includes(host));
    const indexes = (some) => some.map((one) => quorums.indexOf(one)).sort((a, b) => a - b);
    t.deepEqual(indexes(stopped), indexes(quorums.filter((one) => left(one) < one.toWork)));
    t.deepEqual(indexes(lost), indexes(quorums.filter((one) => left(one) < one.toKeep)));
    t.true(lost.every((one) => stopped.includes(one)));
  }
});

test('without: two hosts of one zone stop nothing, and two of different zones do', (t) => {
  const without = lossOf(clusterOf(['a/1', 'a/2', 'b', 'b', 'c']).quorums);
  t.deepEqual(without(among('h1 h2')).stopped, []);
  t.true(ofKind(without(among('h1 h3')).lost, 'partition').length > 0);
});

test('without: two replicas stop with one host, and lose nothing', (t) => {
  const { stopped, lost } = lossOf(clusterOf([...'ab']).quorums)(among('h1'));
  t.deepEqual([ofKind(stopped, 'partition').length, lost], [64, []]);
});

test('without: a stripe is lost with more fragments than its parity, also if one host has several', (t) => {
  const isLost = (zones, code, away) =>
    ofKind(unreadableIn(lossOf(clusterOf([...zones], { codes: [code] }).quorums)(among(away))), 'stripe')
      .length > 0;
  t.false(isLost('aabbcc', ec(4, 2), 'h1 h2'));
  t.true(isLost('aaabbc', ec(4, 2), 'h1 h2 h3'));
  t.false(isLost('abc', ec(4, 2), 'h1'));
  t.true(isLost('abc', ec(8, 3), 'h1'));
});

test('spare: of three hosts any one may go, of two none, and never one more than the quorum allows', (t) => {
  const [two, three] = ['ab', 'abc'].map((zones) => lossOf(clusterOf([...zones]).quorums));
  t.is(whyNeeded(three, 'h1', nobody), undefined);
  t.regex(whyNeeded(two, 'h1', nobody), /layout 4 has 2 voters, and 2 have to agree/);
  t.truthy(whyNeeded(three, 'h1', among('h2')));
  t.is(whyNeeded(three, 'h9', among('h1 h2')), undefined, 'it is in no layout');
  const five = lossOf(clusterOf([...'abcde']).quorums);
  t.is(whyNeeded(five, 'h1', among('h2')), 'some data in layout 4 would lose its quorum');
});

test('spare: a host has last copies only together with enough others that are down', (t) => {
  const log = (holders, quorum) => logQuorum({ diskId: holders, holders: holders.split(' '), quorum });
  const without = lossOf([log('w b c', 2), log('w b', 2), log('w', 1), log('w b c d e', 3)]);
  const lastOn = (host, down) => lastCopiesOn(without, host, among(down)).map(({ of }) => of);
  t.deepEqual(lastOn('b', ''), []);
  t.deepEqual(lastOn('w', ''), ['w']);
  t.deepEqual(lastOn('b', 'w'), ['w b c', 'w b']);
  t.deepEqual(lastOn('c', 'w'), ['w b c']);
  t.deepEqual(lastOn('d', 'w b'), ['w b c d e']);
});
