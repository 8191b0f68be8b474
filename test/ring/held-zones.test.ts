import test from 'ava';
import { heldZoneFindings } from '../../agent/cluster/held-zone-findings.ts';
import { zoneHolds } from '../../agent/ring/held-zones.ts';
import { planLayout } from '../../agent/ring/layout-plan.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { drainOf } from '../../agent/ring/wishes.ts';
import { dayMs, secondMs } from '../../proto/units.ts';
import { hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';
import { membersOf } from './shapes.ts';

const { deadRemoveMs } = defaultSettings;
const dead = (deadForMs = deadRemoveMs) => ({ aliveForMs: 0, deadForMs });

/** `states` are by the host's number. */
const look = (shape, states, { fill = 0.1, ...more } = {}) => {
  const members = typeof shape === 'string' ? membersOf(shape) : shape;
  const hosts = members.map(({ hostId }, at) => ({
    hostId,
    isRostered: true,
    aliveForMs: 9 * dayMs,
    deadForMs: 0,
    fill,
    ...states[at],
  }));
  const newest = layoutAfter(firstLayout(members[0], 8), members, '');
  const world = { newest, isSettled: true, blockers: [], wishes: {}, hosts, ...more };
  const { draft, hold, coming } = planLayout(world, defaultSettings);
  const stays = (host) => !draft || hold || draft.members.some((member) => member.hostId === host);
  return {
    dropped: [...members.keys()].filter((at) => !stays(hostId(at))),
    held: zoneHolds(world, defaultSettings).held,
    coming,
  };
};
const allDead = (count) => Array.from({ length: count }, () => dead(dayMs));

test('held zones: a zone stays if dropping it would double or fill a survivor, and goes otherwise', (t) => {
  const cases = [
    { shape: '2+2+1', fill: 0.1, reason: 'doubles' },
    { shape: '1+2+1', fill: 0.1, reason: 'doubles' },
    { shape: '8+8+1', fill: 0.1, reason: 'doubles' },
    { shape: '100+99+1', fill: 0.1, reason: 'doubles' },
    { shape: '3+3', fill: 0.1, reason: 'doubles' },
    { shape: '2+2+1', fill: 0.5, reason: 'fills' },
    { shape: '1+2+2', fill: 0.6, reason: 'fills' },
    { shape: '4+4+4', fill: 0.6, reason: 'fills' },
    { shape: '1+1+1+1', fill: 0.7, reason: 'fills' },
    { shape: '1+2+2', fill: 0.5 },
    { shape: '4+4+4', fill: 0.5 },
    { shape: '1+1+1+1', fill: 0.6 },
    { shape: '1+1+1', fill: 1 },
    { shape: Array(50).fill(1).join('+'), fill: 0.9 },
  ];
  for (const { shape, fill, reason } of cases) {
    const size = Number.parseInt(shape, 10);
    const { dropped, held } = look(shape, allDead(size), { fill });
    t.deepEqual([held[0]?.reason, dropped.length], [reason, reason ? 0 : size], `${shape} at ${fill}`);
  }
});

test('held zones: hosts that die seconds apart are held together, and none is announced to leave', (t) => {
  for (const firstMs of [30 * secondMs, deadRemoveMs]) {
    const { dropped, held, coming } = look('2+2+1', [dead(firstMs), dead(firstMs - 20 * secondMs)]);
    t.deepEqual([dropped, coming], [[], []]);
    t.deepEqual(held, [
      { zone: 'z0', hostIds: [hostId(0), hostId(1)], reason: 'doubles', survivorIds: [hostId(2), hostId(3)] },
    ]);
  }
});

test('held zones: a single host of a zone that is up goes after ten minutes', (t) => {
  t.deepEqual(look('2+2+1', [dead()]), { dropped: [0], held: [], coming: [] });
});

test('held zones: when the first host is back, the others have ten minutes to follow', (t) => {
  const after = (aliveForMs) => look('2+2+1', [{ aliveForMs }, dead(dayMs)]);
  t.deepEqual(after(secondMs), {
    dropped: [],
    held: [],
    coming: [{ hostId: hostId(1), change: 'leave', dueInMs: deadRemoveMs - secondMs }],
  });
  t.deepEqual(after(deadRemoveMs).dropped, [1]);
});

test('held zones: racks are one zone, and a host without storage does not keep it up', (t) => {
  const members = membersOf('2+2+1').map((member, at) => ({ ...member, zone: `${member.zone}/r${at}` }));
  t.deepEqual(look(members, [dead()]).dropped, [0]);
  t.deepEqual(look([...members, { ...memberOf(hostId(5), 0), zone: 'z0' }], allDead(2)).dropped, []);
});

test('held zones: a host that would be filled counts while it reboots', (t) => {
  const states = [dead(), { ...dead(secondMs), fill: 0.9 }];
  t.deepEqual(look('1+3+3', states).dropped, []);
});

test('held zones: an operator gives hosts up one by one, also while the layout waits for the others', (t) => {
  const wishes = { [drainOf(hostId(0))]: { value: 1 } };
  for (const unsettled of [{}, { isSettled: false, blockers: [hostId(0), hostId(1)] }]) {
    t.deepEqual(look('2+2+1', [{ ...dead(), isRostered: false }, dead()], unsettled).dropped, [0]);
    t.deepEqual(look('2+2+1', [{ ...dead(), isOver: true }, dead()], unsettled).dropped, [0]);
    t.deepEqual(look('2+2+1', allDead(2), { wishes, ...unsettled }).dropped, [0]);
  }
});

test('held zones: the finding names the zone, the hosts at risk and the way out', (t) => {
  const nameOf = (host) => `h${host.at(-1)}`;
  t.like(heldZoneFindings({ heldZones: look('2+2+1', allDead(2)).held }, nameOf), [
    {
      code: 'ZONE_HELD',
      text:
        'Zone z0 is down, and its replicas are not being replaced, because that would double the data on h3, h4. ' +
        'Start h1, h2, or give up each lost host with "shoal host remove NAME"',
    },
  ]);
});
