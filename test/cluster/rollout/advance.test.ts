import test from 'ava';
import { knownQuorums } from '../../../agent/cluster/loss/quorums.ts';
import { lossOf } from '../../../agent/cluster/loss/without.ts';
import { advance } from '../../../agent/cluster/rollout/advance.ts';
import { batchSizeMax, planBatch } from '../../../agent/cluster/rollout/batch.ts';
import { majorityOf } from '../../../agent/register/voters.ts';
import { prng } from '../../sim/prng.ts';
import { layouts, testRing } from '../../table/network.ts';

const namesOf = (count) => Array.from({ length: count }, (_, at) => `h${at + 1}`);
const ringOf = (hosts, partitions) => testRing('h1', layouts([{ version: 1, hosts }]), partitions, 0, 4);
const votersOf = (hosts) => ({ voters: () => majorityOf(hosts.slice(0, 5)) });
const quorumsOf = (ring, hosts, codes = []) =>
  knownQuorums(Object.assign(ring, votersOf(hosts)), votersOf(hosts.toReversed()), codes);

test('batches: rows and votes keep their quorums and every stripe can be written, also with a host down', (t) => {
  const random = prng(56);
  for (const count of [3, 7, 30, 60]) {
    const hosts = namesOf(count);
    const ring = ringOf(hosts, 32);
    const without = lossOf(quorumsOf(ring, hosts, count > 6 ? [{ data: 4, parity: 2 }] : []));
    for (let round = 0; round < 10; round++) {
      const order = hosts.toSorted(() => random.random() - 0.5);
      const down = order.splice(0, round % 2);
      const away = [...down, ...planBatch(order, without, down, count)];
      const up = (owners) => owners.filter((host) => !away.includes(host)).length;
      for (const { hosts: voters, quorum } of [
        votersOf(hosts).voters(),
        votersOf(hosts.toReversed()).voters(),
      ])
        t.true(up(voters) >= quorum);
      for (let partition = 0; partition < ring.rowPartitionCount; partition++) {
        t.true(ring.ownerSets(partition).every(({ owners, quorum }) => up(owners) >= quorum));
        if (count > 6 && partition < ring.partitionCount)
          t.true(up(ring.wideOwners(partition, 6)[0].owners) >= 5);
      }
    }
  }
});

test('batches: two hosts go one at a time, and neither while the other is down', (t) => {
  const without = lossOf(quorumsOf(ringOf(['h1', 'h2'], 4), ['h1', 'h2']));
  t.deepEqual(planBatch(['h1', 'h2'], without, [], 2), ['h1']);
  t.deepEqual(planBatch(['h1'], without, ['h2'], 2), []);
});

const sightOf = (hosts, change = {}) => ({
  hosts: hosts.map((name) => ({
    hostId: name,
    name,
    report: { release: '1.0.0', bootId: '', isSettled: true, stage: 'ready' },
    faults: new Map(),
    ...change[name],
  })),
  quorums: () => quorumsOf(ringOf(hosts, 64), hosts),
});
const rolloutOf = (hosts, steps = {}) => ({
  kind: 'upgrade',
  state: 'running',
  release: '1.1.0',
  hosts: hosts.map((name) => ({ hostId: name, name, step: steps[name] ?? 'waiting' })),
});
const inStep = ({ hosts }, wanted) => hosts.filter(({ step }) => step === wanted).map(({ name }) => name);

test('advance: the first host goes alone, and then a tenth of a large cluster', (t) => {
  const hosts = namesOf(60);
  t.deepEqual(inStep(advance(rolloutOf(hosts), sightOf(hosts)), 'restarting'), ['h1']);
  t.is(inStep(advance(rolloutOf(hosts, { h1: 'done' }), sightOf(hosts)), 'restarting').length, 6);
  t.deepEqual([3, 10, 11, 200].map(batchSizeMax), [1, 1, 2, 20]);
});

test('advance: a host that never comes back stops the rollout', (t) => {
  const hosts = namesOf(3);
  const rollout = rolloutOf(hosts, { h2: 'restarting' });
  t.is(advance(rollout, sightOf(hosts, { h2: { report: undefined } })).state, 'running');
  t.is(advance(rollout, sightOf(hosts, { h2: { report: undefined, isOverdue: true } })).state, 'stopped');
});

test('advance: a host that joins is upgraded too, and one that is removed is not waited for', (t) => {
  const rollout = rolloutOf(namesOf(3), { h1: 'done', h2: 'done', h3: 'restarting' });
  t.is(advance(rollout, sightOf(['h1', 'h2'])).state, 'done');
  t.deepEqual(inStep(advance(rollout, sightOf(['h1', 'h2', 'h4'])), 'restarting'), ['h4']);
});
