import test from 'ava';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { placeInLine, planSeat } from '../../agent/peer/roster/roster-seats.ts';
import { majorityOf } from '../../agent/register/voters.ts';
import { rosterVoterChoice } from '../../agent/ring/roster-voters.ts';
import { chooseVoters } from '../../agent/ring/voter-choice.ts';
import { hostId } from '../membership/fake-network.ts';
import { membersOf, mostInOneZone, nameOf, shapes } from '../ring/shapes.ts';
import { prng } from '../sim/prng.ts';

const open = (members, voters, { down = [], level = 12 } = {}) => {
  const byId = new Map(members.map((member) => [member.hostId, member]));
  const seen = { get: (host) => ({ card: byId.get(host) }), isReachable: (host) => !down.includes(host) };
  const choice = rosterVoterChoice(seen, fixedFormats(level));
  const state = { members: byId, voters };
  return {
    move: (host) => planSeat(state, host, choice),
    place: (host) => placeInLine(state, host, choice),
  };
};

test('roster seats: from any voters, and in any order of moves, the votes end up spread', (t) => {
  const random = prng(1);
  for (const members of shapes(40)) {
    const hosts = members.map((member) => member.hostId);
    let voters = random.sample(hosts, 1 + random.int(Math.min(7, hosts.length)));
    for (let steps = 0; ; steps++) {
      const { move } = open(members, voters);
      const host = random.sample(hosts, hosts.length).find((one) => ['take', 'resign'].includes(move(one)));
      if (!host) break;
      if (steps === 14) return t.fail(`no end with ${nameOf(members)}`);
      voters = move(host) === 'take' ? [...voters, host] : voters.filter((voter) => voter !== host);
    }
    t.is(voters.length, chooseVoters(members).length, nameOf(members));
    t.true(voters.length - mostInOneZone(members, voters) >= majorityOf(voters).quorum, nameOf(members));
  }
});

test('roster seats: nobody resigns before every host is upgraded', (t) => {
  const [members, voters] = [membersOf('2+1+1'), [0, 1, 2, 3].map((at) => hostId(at))];
  t.is(open(members, voters).move(hostId(1)), 'resign');
  t.is(open(members, voters, { level: 11 }).move(hostId(1)), 'stay');
  t.is(
    open(
      members,
      [0, 2, 3].map((at) => hostId(at)),
      { level: 11 },
    ).move(hostId(1)),
    'take',
  );
});

test('roster seats: while a voter is down, none resigns and only its seat is taken', (t) => {
  const down = [hostId(0)];
  t.is(
    open(
      membersOf('2+2+1'),
      [0, 1, 2, 3, 4].map((at) => hostId(at)),
      { down },
    ).move(hostId(3)),
    'stay',
  );
  t.is(
    open(
      membersOf('1+5+1'),
      [0, 1, 6].map((at) => hostId(at)),
      { down },
    ).move(hostId(2)),
    'replace',
  );
});

test('roster seats: a voter keeps its seat until the one that should have a vote has taken a free one', (t) => {
  const { move } = open(
    membersOf('2+1+1'),
    [0, 1, 2].map((at) => hostId(at)),
  );
  t.deepEqual([1, 3].map((at) => hostId(at)).map(move), ['stay', 'take']);
});

test('roster seats: the only host of a zone is first in line, and others step in for one that does not ask', (t) => {
  const { place, move } = open(
    membersOf('100+99+1'),
    [0, 1, 2, 100, 101].map((at) => hostId(at)),
  );
  t.deepEqual([199, 102, 103].map((at) => hostId(at)).map(place), [0, 0, 99]);
  t.is(move(hostId(103)), 'take');
});
