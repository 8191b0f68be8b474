import test from 'ava';
import { mostKnown } from '../../agent/ring/most-known.ts';
import { hostId } from '../membership/fake-network.ts';
import { firstLayout, layoutAfter, memberOf } from './make.ts';

const first = firstLayout(memberOf(hostId(1)), 3);
const [second, fork] = [2, 3].map((host) => layoutAfter(first, [memberOf(hostId(host))], ''));
const told = (layouts, host) => ({ from: hostId(host), tale: { oldest: 1, layouts } });

test('most known: a new host believes the newest layout that most hosts with a layout share', (t) => {
  for (const [tales, expected] of [
    [[[], []], undefined],
    [[[second], [fork]], undefined],
    [[[], [], [first]], told([first], 2)],
    [
      [
        [first, second],
        [first, fork],
      ],
      told([first], 0),
    ],
    [[[first], [first, second], [first, second]], told([first, second], 1)],
  ])
    t.deepEqual(mostKnown(tales.map(told)), expected);
});

test('most known: a layout is not taken from a host that has retired it', (t) => {
  const ahead = { from: hostId(0), tale: { oldest: 2, layouts: [first, second] } };
  t.deepEqual(mostKnown([ahead, told([first], 1)]), told([first], 1));
});
