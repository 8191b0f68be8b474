import test from 'ava';
import { expiryOf, leaseMs, noLease, renewed } from '../../../agent/compute/lease/lease.ts';
import { startLeaseWatcher } from '../../../agent/compute/lease/watcher.ts';
import { steadyClock as clock, steadyTimers as timers, useVirtualTime } from '../../fake/steady-time.ts';
import { fakeLog } from '../../membership/fake-network.ts';

useVirtualTime(test);

test('lease watcher: an absent host without servers is seldom read, and fails over in time once it has had one', async (t) => {
  const absent = { hostId: 'b', state: 'dead', incarnation: 0 };
  const scene = { lease: noLease, servers: [], reads: 0 };
  const rescue = Promise.withResolvers();
  const watcher = startLeaseWatcher({
    runtime: { clock, timers, log: fakeLog() },
    members: { self: 'a', list: () => [{ hostId: 'a', state: 'alive' }, absent], get: () => absent },
    leases: {
      async get() {
        scene.reads++;
        return scene.lease;
      },
      change: async (_host, next) => next(scene.lease),
    },
    isEnabled: () => true,
    removedHosts: async () => [],
    strandedOn: async () => scene.servers,
    rescue: async () => rescue.resolve(clock.monotonicMs()),
  });
  t.teardown(watcher.stop);
  await timers.sleep(100_500);
  t.is(scene.reads, 6);

  absent.incarnation++;
  Object.assign(scene, { lease: renewed(noLease, leaseMs), servers: ['server'] });
  const expiresAtMs = clock.monotonicMs() + expiryOf(scene.lease);
  const lateMs = (await rescue.promise) - expiresAtMs;
  t.true(lateMs >= 0 && lateMs < 2_000, `${lateMs}`);
});
