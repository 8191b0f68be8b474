import test from 'ava';
import { guardExpiry, whyKept } from '../../agent/cluster/loss/expiry.ts';
import { lossOf } from '../../agent/cluster/loss/without.ts';
import { impatient } from '../flow/saga-proof.ts';
import { until } from '../until.ts';

test('expiry: a host stays while the roster has no majority without it', (t) => {
  const why = (hosts, toWork) =>
    whyKept(lossOf([{ kind: 'roster', of: '', hosts, toWork, toKeep: 0 }]), 'expired', () => false);
  t.regex(why(['expired', 'b'], 2), /without its vote/);
  t.is(why(['expired', 'b', 'c'], 2), undefined);
  t.is(why(['b'], 1), undefined);
});

test('expiry: a host stays until the others have said that they are intact', async (t) => {
  const hosts = ['expired', 'b', 'c'];
  const states = new Map();
  const guard = guardExpiry({
    runtime: impatient,
    members: { self: 'b', isReachable: () => true },
    roster: {
      state: () => ({
        members: new Map(hosts.map((host) => [host, { expiresAtMs: host === 'expired' ? 0 : null }])),
      }),
      isOver: (host) => host === 'expired',
    },
    quorums: () => [{ kind: 'partition', of: '1', hosts, toWork: 2, toKeep: 2 }],
    askStates: async () => states,
    hostInMaintenance: () => undefined,
  });
  t.teardown(guard.stop);
  const isNeeded = () => guard.isNeeded('expired', (host) => host !== 'expired');
  t.true(isNeeded());

  for (const host of hosts) states.set(host, { isWhole: true, directoriesRetired: [] });
  await until('it may go', () => !isNeeded());
  states.delete('c');
  t.true(isNeeded());
});
