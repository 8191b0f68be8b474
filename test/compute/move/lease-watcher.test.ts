import test from 'ava';
import { noLease } from '../../../agent/compute/lease/lease.ts';
import { startLeaseWatcher } from '../../../agent/compute/lease/watcher.ts';
import { hurriedRuntime } from '../../fake/idle.ts';
import { until } from '../../until.ts';

test('lease watcher: leases are read while the list of removed hosts is slow', async (t) => {
  const calls = { reads: 0, lists: 0 };
  const hosts = [
    { hostId: 'a', state: 'alive' },
    { hostId: 'b', state: 'dead' },
  ];
  const watcher = startLeaseWatcher({
    runtime: hurriedRuntime(100),
    members: { self: 'a', list: () => hosts, get: () => hosts[1] },
    leases: { get: async () => ({ ...noLease, renewals: ++calls.reads }) },
    isEnabled: () => true,
    removedHosts: () => new Promise(() => calls.lists++),
  });
  t.teardown(watcher.stop);
  await until('the lease was read three times', () => calls.reads >= 3, 30_000);
  t.is(calls.lists, 1);
});
