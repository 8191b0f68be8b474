import test from 'ava';
import { majorityOf } from '../../agent/register/voters.ts';
import { assign } from '../../agent/ring/assign.ts';
import { weighDraft } from '../../agent/ring/draft-weights.ts';
import { forcedLayout } from '../../agent/ring/forced.ts';
import { acceptorsOf, decodeLayout, digestOf, faultOf, layoutCodec } from '../../agent/ring/layout.ts';
import { planLayout } from '../../agent/ring/layout-plan.ts';
import { defaultSettings } from '../../agent/ring/settings.ts';
import { chooseVoters } from '../../agent/ring/voter-choice.ts';
import { parsePlace } from '../../agent/ring/zone.ts';
import { hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';
import { membersOf, mostInOneZone, nameOf, shapes } from './shapes.ts';

const oldLayout = (members) => layoutAfter(firstLayout(memberOf(hostId(0)), 8), members, '');
const spreadLayout = (members) => ({ ...oldLayout(members), spreadsVoters: true });

test('voters: with three zones or more, no version of a layout needs the votes of one zone', (t) => {
  for (const members of shapes(100)) {
    let layout = spreadLayout(members);
    for (let version = 0; version < 5; version++, layout = layoutAfter(layout, members, '')) {
      const { hosts, quorum } = majorityOf(acceptorsOf(layout));
      t.true(hosts.length - mostInOneZone(members, hosts) >= quorum, nameOf(members));
    }
  }
});

test('voters: no larger set of up to seven would survive every zone', (t) => {
  for (const members of shapes(100)) {
    const zones = [...Map.groupBy(members, ({ zone }) => parsePlace(zone).zone).values()];
    const fits = (seats) =>
      zones.reduce((sum, { length }) => sum + Math.min(length, Math.floor((seats - 1) / 2)), 0) >= seats;
    t.is(chooseVoters(members).length, [7, 6, 5, 4, 3].find(fits), nameOf(members));
  }
});

test('voters: with fewer than three zones, every host votes up to seven', (t) => {
  const expected = { 1: 1, 2: 2, 4: 4, 9: 7, '1+1': 2, '3+1': 4, '8+1': 7, '8+8': 7 };
  for (const [shape, count] of Object.entries(expected)) t.is(chooseVoters(membersOf(shape)).length, count);
});

test('voters: the racks of a zone share its votes', (t) => {
  const members = membersOf('12').map((member, at) => ({ ...member, zone: `a/r${Math.floor(at / 4)}` }));
  t.deepEqual(
    chooseVoters(members),
    [0, 1, 2, 4, 5, 6, 8].map((at) => hostId(at)),
  );
});

test('voters: a zone whose only host has no storage gets a vote', (t) => {
  const members = [...membersOf('8+8'), { ...memberOf(hostId(16), 0), zone: 'c' }];
  t.true(acceptorsOf(spreadLayout(members)).includes(hostId(16)));
});

test('voters: a layout of format 11 keeps its digest and its voters', (t) => {
  const layout = oldLayout(membersOf('8+8+1'));
  t.is(digestOf(layout), 'd8e085998420ba838bc767b3cd0a473e710a88b367a0aeb04da8deb8dbc35fb9');
  t.deepEqual(
    acceptorsOf(layout),
    [3, 13, 2, 10, 15, 1, 5].map((at) => hostId(at)),
  );
});

test('voters: the spread is part of the digest, and no later version goes back, a forced one included', (t) => {
  const members = membersOf('2+2+1');
  const layout = decodeLayout(layoutCodec.encode(spreadLayout(members)));
  t.not(digestOf(layout), digestOf(oldLayout(members)));
  t.true(forcedLayout(layout, hostId(0), { atMs: 1, by: hostId(1) }).spreadsVoters);
  const { spreadsVoters: _, ...back } = layoutAfter(layout, members, '');
  t.regex(faultOf(layout, back), /no longer spread/);
});

const draftAfter = (newest, { maySpreadVoters = true, down = undefined } = {}) => {
  const hosts = newest.members.map(({ hostId }) => ({
    hostId,
    isRostered: true,
    aliveForMs: hostId === down ? 0 : 1e7,
    deadForMs: hostId === down ? 1 : 0,
  }));
  const world = { newest, isSettled: true, blockers: [], wishes: {}, hosts, maySpreadVoters };
  return planLayout(world, defaultSettings).draft;
};

test('voters: an upgraded cluster spreads them with a version that moves no data', (t) => {
  const newest = oldLayout(membersOf('8+8+1').map((member, at) => ({ ...member, weight: 1 + at ** 2 })));
  const draft = draftAfter(newest);
  t.like(draft, { reason: 'voters: spread over the zones', spreadsVoters: true });
  t.deepEqual(weighDraft(newest, draft, assign(newest.members, 3, 8)).members, newest.members);
});

test('voters: that version waits for the upgrade and for every member, and is made only where it matters', (t) => {
  const members = membersOf('2+1+1');
  t.truthy(draftAfter(oldLayout(members)));
  t.is(draftAfter(oldLayout(members), { maySpreadVoters: false }), undefined);
  t.is(draftAfter(oldLayout(members), { down: hostId(0) }), undefined);
  t.is(draftAfter(spreadLayout(members)), undefined);
  for (const shape of ['9', '1+1+1+1', '2+2+1']) t.is(draftAfter(oldLayout(membersOf(shape))), undefined);
});
