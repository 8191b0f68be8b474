/** The disk of a real guest's host fills up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { leaseMs } from '../../../agent/compute/lease/lease.ts';
import { until } from '../../until.ts';
import { testFaults } from './guest-cluster.ts';

testFaults({
  'a full disk on its host': {
    rounds: 1,
    async inject(guest, t) {
      const host = guest.hosts.find(({ hasOwnDisk }) => hasOwnDisk);
      if ((await guest.reaches('ACTIVE')) !== host)
        await guest.act({ 'os-migrateLive': { host: host.name, block_migration: 'auto' } });
      t.is(await guest.reaches('ACTIVE'), host);
      const { length } = guest.boots();
      host.fillDisk();
      await until('health names the server', async () => {
        await sleep(1_000);
        const { findings } = (await guest.call('GET', '/cluster/v1/health')).health;
        return findings.some((finding) => /Server \S+ is paused until there is room/.test(finding));
      });
      // Long enough to lose the lease, if renewing it needed this disk.
      await sleep(2 * leaseMs);
      host.freeDisk();
      await guest.writes();
      t.is(guest.boots().length, length, 'the guest never rebooted');
    },
  },
});
