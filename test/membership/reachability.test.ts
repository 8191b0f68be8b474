import test from 'ava';
import { onReachabilityChange } from '../../agent/membership/reachability.ts';

test('reachability: suspicion is not reported, but death, return and a new card are', (t) => {
  let [tell, current] = [undefined, undefined];
  const reported = [];
  const members = {
    isReachable: () => current.state !== 'dead',
    onChange(listener) {
      tell = listener;
    },
  };
  onReachabilityChange(members, () => reported.push(`${current.state} ${current.card.zone}`));
  const [first, second] = [{ zone: 'a' }, { zone: 'b' }];
  const states = ['alive', 'suspect', 'alive', 'suspect', 'dead', 'alive'];
  for (current of [...states.map((state) => ({ state, card: first })), { state: 'alive', card: second }])
    tell({ hostId: 'host', ...current });
  t.deepEqual(reported, ['alive a', 'dead a', 'alive a', 'alive b']);
});
