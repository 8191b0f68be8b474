import test from 'ava';
import { swarmDials } from '../../agent/peer/discovery/swarm-dials.ts';
import { swarmDialMs, swarmDialsMax, swarmRestMs } from '../../agent/peer/limits.ts';
import type { HostId } from '../../proto/ids.ts';

const hosts = Array.from({ length: 2 * swarmDialsMax + 1 }, (_, number) => `host ${number}` as HostId);

test('swarm: hosts that cannot be reached have their turn, a few at a time, and rest', (t) => {
  let nowMs = 0;
  const dials = swarmDials({ monotonicMs: () => nowMs });
  const ended: HostId[] = [];
  const choose = (wanted = hosts): readonly HostId[] => dials.choose(wanted, (host) => void ended.push(host));

  const first = choose();
  t.deepEqual(first, hosts.slice(0, swarmDialsMax));
  nowMs += swarmDialMs - 1;
  t.deepEqual(choose(), first, 'again until its time is over');
  t.deepEqual(ended, []);
  nowMs += 1;
  t.deepEqual(choose(), hosts.slice(swarmDialsMax, 2 * swarmDialsMax));
  t.deepEqual(ended, first);
  nowMs += swarmDialMs;
  t.deepEqual(choose(), hosts.slice(-1), 'nobody twice');

  const [back] = hosts as [HostId];
  dials.forget(back);
  t.true(choose().includes(back), 'one that started anew');
  t.deepEqual(choose([]), [], 'whoever is there is dialled no more');
  t.deepEqual(choose([back]), [back], 'until it is lost');
  nowMs += swarmRestMs;
  t.is(choose().length, swarmDialsMax);
});
