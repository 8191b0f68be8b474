import test from 'ava';
import { tallyOf } from '../../../agent/compute/load/loaded-host.ts';
import { strandedWithout } from '../../../agent/compute/load/stranded.ts';
import { defaultRank } from '../../../agent/compute/record/priority.ts';

const everywhere = new Set(['a1', 'a2', 'b', 'c']);
const guest = (name, claimMiB, more = {}) => ({
  ...defaultRank,
  id: name,
  name,
  projectId: 'p',
  vcpus: 1,
  claimMiB,
  memoryMiB: claimMiB,
  use: { cpu: 0, memory: 0 },
  failsOver: true,
  allowedHosts: everywhere,
  ...more,
});
const host = (id, guests = []) =>
  tallyOf({
    id,
    guests,
    offer: { vcpus: 8, memoryMiB: 1000 },
    other: { cpu: 0, memory: 0 },
    size: { cpu: 1, memory: 1 },
  });
const withoutA = (a1, a2, { b = [], groups = [] } = {}) =>
  strandedWithout([host('a1', a1), host('a2', a2), host('b', b), host('c')], groups, (id) =>
    id.startsWith('a'),
  );

test('stranded: the servers of hosts that fail together share the room, and get none on each other', (t) => {
  t.deepEqual(withoutA([guest('x', 600)], [guest('y', 600)]), []);
  t.deepEqual(withoutA([guest('x', 600)], [guest('y', 550)], { b: [guest('z', 500)] }).length, 1);
});

test('stranded: a server that does not fail over, or may run only there, needs no room', (t) => {
  const pinned = guest('pinned', 900, { allowedHosts: new Set(['a1', 'a2']) });
  t.deepEqual(withoutA([guest('local', 2000, { failsOver: false })], [pinned]), []);
});

test('stranded: members of an anti-affinity group need a host each', (t) => {
  const [x, y, z] = ['x', 'y', 'z'].map((name) => guest(name, 10, { groupId: 'g' }));
  const reservations = Object.entries({ x: 'a1', y: 'a2', z: 'b' }).map(([serverId, host]) => ({
    serverId,
    host,
  }));
  const groupOf = (policy) => ({ id: 'g', policy, serversPerHostMax: null, reservations });
  t.is(withoutA([x], [y], { b: [z], groups: [groupOf('anti-affinity')] }).length, 1);
  t.deepEqual(withoutA([x], [y], { b: [z], groups: [groupOf('soft-anti-affinity')] }), []);
  t.is(reservations.length, 3);
});
