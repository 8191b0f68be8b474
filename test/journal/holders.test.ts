import test from 'ava';
import { trackHolders } from '../../agent/journal/holders.ts';
import { holderLostMs } from '../../agent/journal/limits.ts';
import { membersOf } from '../ring/shapes.ts';

/** The holders of each log before the first zone goes down, and long after. */
const afterOutage = (shape, isHeld) => {
  const hosts = membersOf(shape).map(({ hostId, zone }) => ({ hostId, card: { zone } }));
  const down = hosts.filter(({ card }) => card.zone === 'z0').map(({ hostId }) => hostId);
  let nowMs = 0;
  const members = { list: () => hosts, isReachable: (host) => !down.includes(host) };
  const holders = trackHolders({ monotonicMs: () => nowMs }, members, () => (isHeld ? down : []));
  const before = hosts.map(({ hostId }) => holders.of(hostId));
  nowMs = holderLostMs;
  holders.refresh();
  const after = hosts.map(({ hostId }) => holders.of(hostId));
  return { before, after, copies: after.map((some) => some.filter(members.isReachable).length) };
};

test('holders: those of a zone that the layout holds are not replaced', (t) => {
  const { before, after } = afterOutage('2+2+1', true);
  t.deepEqual(after, before);
  t.deepEqual(afterOutage('2+2+1', false).copies, [3, 3, 3, 3, 3]);
});

test('holders: a log is not left with a single copy for a zone that is held', (t) => {
  t.is(Math.min(...afterOutage('50+49+1', true).copies), 2);
});
