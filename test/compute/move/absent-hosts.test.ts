import test from 'ava';
import { expiryOf, leaseMs, noLease, parkedLeaseMs, renewed } from '../../../agent/compute/lease/lease.ts';
import { startLeaseWatcher } from '../../../agent/compute/lease/watcher.ts';
import { steadyClock as clock, steadyTimers as timers, useVirtualTime } from '../../fake/steady-time.ts';
import { fakeLog } from '../../membership/fake-network.ts';

useVirtualTime(test);

test.serial(
  'lease watcher: an absent host without servers is seldom read, and fails over in time once it has had one',
  async (t) => {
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
  },
);

test.serial(
  'lease watcher: the removal of a stopped host does not begin its wait again, and its servers are listed meanwhile',
  async (t) => {
    const self = { hostId: 'a', state: 'alive' };
    const scene = { hosts: [self, { hostId: 'b', state: 'left' }], listedAtMs: [] };
    const lease = renewed(noLease, parkedLeaseMs);
    const rescue = Promise.withResolvers();
    const beganMs = clock.monotonicMs();
    const watcher = startLeaseWatcher({
      runtime: { clock, timers, log: fakeLog() },
      members: {
        self: 'a',
        list: () => scene.hosts,
        get: (id) => scene.hosts.find(({ hostId }) => hostId === id),
      },
      leases: { get: async () => lease, change: async (_host, next) => next(lease) },
      isEnabled: () => true,
      removedHosts: async () => (scene.hosts.length === 1 ? ['b'] : []),
      async strandedOn() {
        scene.listedAtMs.push(clock.monotonicMs());
        return ['server'];
      },
      rescue: async () => rescue.resolve(clock.monotonicMs()),
    });
    t.teardown(watcher.stop);
    await timers.sleep(200_500);
    scene.hosts = [self];
    const lateMs = (await rescue.promise) - beganMs - expiryOf(lease);
    t.true(lateMs >= 0 && lateMs < 2_000, `${lateMs}`);
    const gapsMs = scene.listedAtMs.map((atMs, index) => atMs - (scene.listedAtMs[index - 1] ?? beganMs));
    t.true(Math.max(...gapsMs) < 20_000, `${gapsMs}`);
  },
);

test.serial(
  'lease watcher: a long wait is not begun again for a revoked lease, a missed read or a new watcher',
  async (t) => {
    const [parked, short] = [renewed(noLease, parkedLeaseMs), renewed(noLease, leaseMs)];
    const noted = { ...parked, waited: { renewals: parked.renewals, ms: 200_000 } };
    for (const [first, missedAtSeconds, expectedSeconds] of [
      [{ ...parked, isRevoked: true }, [], 20],
      [parked, [], 320],
      // Each costs its three seconds, and the time since the last note.
      [parked, [105, 205], 335],
      // The holder may have lacked a quorum too, and gets time to renew.
      [parked, [310], 370],
      [short, [15], 36],
      [noted, [], 120],
      // The note is of the renewal before.
      [renewed(noted, parkedLeaseMs), [], 320],
    ]) {
      let lease = first;
      const absent = { hostId: 'b', state: 'left' };
      const beganMs = clock.monotonicMs();
      const seconds = () => Math.round((clock.monotonicMs() - beganMs) / 1_000);
      const rescue = Promise.withResolvers();
      const watcher = startLeaseWatcher({
        runtime: { clock, timers, log: fakeLog() },
        members: { self: 'a', list: () => [{ hostId: 'a', state: 'alive' }, absent], get: () => absent },
        leases: {
          async get() {
            if (missedAtSeconds.some((at) => Math.abs(seconds() - at) <= 1)) throw new Error('no quorum');
            return lease;
          },
          async change(_host, next) {
            lease = next(lease);
            return lease;
          },
        },
        isEnabled: () => true,
        removedHosts: async () => [],
        strandedOn: async () => ['server'],
        rescue: async () => rescue.resolve(seconds()),
      });
      const lateSeconds = (await rescue.promise) - expectedSeconds;
      await watcher.stop();
      t.true(lateSeconds >= 0 && lateSeconds <= 5, `${expectedSeconds} s: ${lateSeconds} s late`);
    }
  },
);
