/** What health says of zones, with the real assignment and real findings. */
import test from 'ava';
import { storageOf } from '../../../agent/cluster/capacity-findings.ts';
import { tokenCapacityBytes } from '../../../agent/cluster/disks/room.ts';
import { healthOf } from '../../../agent/cluster/health.ts';
import { ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import { clusterOf, ec } from './rig.ts';

const well = {
  rowsToHeal: 0,
  hostsToCompare: 0,
  isWhole: true,
  isVoter: true,
  chunksQueued: 0,
  chunksDamaged: 0,
  layoutNewest: 4,
  moving: null,
  held: { rows: 0, bytes: 0 },
  stampsRefused: 0,
  wallMs: 0,
  directoriesRetired: [],
};

const membersOf = ({ layout }, { dead = [], cardZones = {}, usedBytes = {} }) => {
  const list = layout.members.map(({ hostId, zone, capacityBytes }) => ({
    hostId,
    name: hostId,
    state: dead.includes(hostId) ? 'dead' : 'alive',
    card: { zone: cardZones[hostId] ?? zone, capacityBytes, version: '' },
    vitals: { storageUsedBytes: usedBytes[hostId] ?? 0, storageFreeBytes: 1e15 },
  }));
  return {
    list: () => list,
    get: (id) => list.find(({ hostId }) => hostId === id),
    isReachable: (id) => !dead.includes(id),
  };
};

/** The status, and each finding and piece of advice as "CODE: text". */
const ask = async (zones, options = {}) => {
  const cluster = clusterOf([...zones], options);
  const { states = {}, askRoom = async () => () => [] } = options;
  const rpc = { request: async (host) => ({ ...well, ...states[host] }) };
  const facts = { quorumsAmong: () => cluster.quorums, settlesForMs: 0, overstaying: [] };
  const { status, details, advice } = await healthOf(
    { rpc, askRoom },
    membersOf(cluster, options),
    cluster.layout,
    facts,
  );
  return [status, ...[...details, ...advice].map(({ code, text }) => `${code}: ${text}`)];
};
const rooms = ['a/1', 'a/2', 'b/1', 'b/2', 'c/1', 'c/2'];

test('health: it is green with three rooms that can each be lost', async (t) => {
  t.deepEqual(await ask(rooms, { codes: [ec(4, 2), ec(2, 1)] }), ['green']);
});

test('health: a room that is down is yellow, and one host of each of two rooms is red', async (t) => {
  t.deepEqual(await ask(rooms, { dead: ['h1', 'h2'] }), [
    'yellow',
    'HOST_DEAD: Host h1 is dead',
    'HOST_DEAD: Host h2 is dead',
  ]);
  const [status, first] = await ask(rooms, { dead: ['h1', 'h3'] });
  t.is(status, 'red');
  t.regex(first, /^QUORUM_LOST: Some data may have no quorum without h1, h3\./);
});

test('health: with two replicas, data may be lost only if both hosts lack their metadata', async (t) => {
  const recovering = { isWhole: false };
  const one = await ask('ab', { states: { h1: recovering } });
  t.is(one[0], 'red');
  t.notRegex(String(one), /may be lost/);
  t.regex(String(await ask('ab', { states: { h1: recovering, h2: recovering } })), /may be lost/);
});

test('health: from three zones up, one that the data needs is a finding, and with two it is advice', async (t) => {
  const risk = 'ZONE_AT_RISK: The loss of zone a would stop';
  t.deepEqual(
    await ask('aaabbc', { codes: [ec(4, 2)], voters: ['h1', 'h4', 'h6'], capacities: [4, 4, 4, 5, 5, 10] }),
    ['yellow', `${risk} data with erasure code ec-4-2`],
  );
  t.deepEqual(await ask('aabc', { capacities: [1, 1, 1, 0], voters: ['h1', 'h3', 'h4'] }), [
    'yellow',
    `${risk} 100% of the partitions`,
  ]);
  t.deepEqual(await ask('aab'), [
    'green',
    'ZONE_NEEDED_FOR_QUORUM: The loss of zone a would stop 100% of the partitions',
  ]);
});

test('health: it goes by the zone that a host states, before the layout has followed', async (t) => {
  t.regex(
    String(await ask(rooms, { cardZones: { h3: 'a/3' } })),
    /^yellow,ZONE_AT_RISK: The loss of zone a would stop \d+% of/,
  );
});

test('health: votes that one zone or one host holds are a finding', async (t) => {
  const spread = 'VOTERS_NOT_SPREAD: The loss of';
  t.deepEqual(await ask(rooms, { voters: ['h1', 'h2', 'h3', 'h5'], rosterVoters: ['h1', 'h3', 'h5'] }), [
    'yellow',
    `${spread} zone a would stop changes of the layout`,
  ]);
  t.deepEqual(await ask('abc', { rosterVoters: ['h1'] }), [
    'yellow',
    `${spread} h1 would stop joining and removing hosts`,
  ]);
  const down = await ask(rooms, { voters: ['h1', 'h2', 'h3'], dead: ['h1', 'h2'] });
  t.regex(down[1], /^LAYOUT_VOTERS_LOST: .* its 3 voters .*2 down/);
  t.regex(down[2], /^ROSTER_VOTERS_LOST: No host can join or be removed without h1, h2\./);
});

test('health: the servers of a zone that would not fit are named, and room that is not known is not green', async (t) => {
  const askRoom = async () => (isAway) => (isAway('h3') && isAway('h4') ? ['web', 'db'] : []);
  t.deepEqual(await ask(rooms, { askRoom }), [
    'yellow',
    'ZONE_NO_ROOM: If zone b fails, the other zones have no room for 2 of its servers: "db", "web"',
  ]);
  const silent = () => Promise.reject(new ShoalError('BUSY', 'h2 is silent'));
  t.regex(String(await ask(rooms, { askRoom: silent })), /^yellow,ZONE_ROOM_UNKNOWN: .*h2 is silent$/);
  for (const zones of ['abc', 'aaa']) t.deepEqual(await ask(zones, { askRoom: silent }), ['green']);
});

test('health: it advises on a host that could not unlock without another zone', async (t) => {
  const unlockPeers = { hosts: ['h1', 'h2', 'h3'], quorum: 2 };
  const inside = { hosts: ['h2'], quorum: 1 };
  t.deepEqual(await ask(rooms, { states: { h5: { unlockPeers }, h1: { unlockPeers: inside } } }), [
    'green',
    'ZONE_NEEDED_TO_UNLOCK: The loss of zone a would stop unlocking h5 at its next boot',
  ]);
});

test('health: a small zone is named as the limit, counts for the free space, and is a finding once it is beyond it', async (t) => {
  const options = { capacities: [25, 25, 50, 1].map((gib) => gib * GiB), voters: ['h1', 'h3', 'h4'] };
  const limit =
    'STORAGE_LIMITED: h4 in zone c must store a whole copy of the data. That limits the cluster to 1.0 GiB, where its hosts offer enough for 33.7 GiB';
  t.deepEqual(await ask('aabc', options), ['green', limit]);
  t.deepEqual(await ask('aabc', { ...options, usedBytes: { h4: 2 * GiB } }), [
    'yellow',
    'CAPACITY_EXCEEDED: Host h4 stores 2.0 GiB, and offers only 1.0 GiB',
    limit,
  ]);
  const emptied = { capacities: [GiB, GiB, tokenCapacityBytes], usedBytes: { h3: GiB / 2 } };
  t.is(
    (await ask('abc', emptied))[1],
    'CAPACITY_EXCEEDED: Host h3 stores 512 MiB, and each of its disks has failed or is being emptied',
  );
  const cluster = clusterOf([...'aabc'], options);
  const usedBytes = { h1: GiB / 8, h2: GiB / 8, h3: GiB / 4, h4: GiB / 4 };
  t.deepEqual(storageOf(membersOf(cluster, { usedBytes }), cluster.layout), {
    usedBytes: GiB / 4,
    freeBytes: (3 * GiB) / 4,
    totalBytes: GiB,
  });
  t.regex(
    (await ask(rooms, { capacities: [9, 9, 9, 9, 1, 1] }))[1],
    /^STORAGE_LIMITED: h5, h6 in zone c must store a whole copy/,
  );
});
