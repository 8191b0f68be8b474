/** Live migration, planned restarts and a full disk under a real guest. */
import { setTimeout as sleep } from 'node:timers/promises';
import { leaseMs } from '../../../agent/compute/lease/lease.ts';
import { until } from '../../until.ts';
import { testFaults } from './guest-cluster.ts';

const migrate = (guest, target) =>
  guest.act({ 'os-migrateLive': { host: target.name, block_migration: 'auto' } });

const killDuringMigration = (side) => async (guest) => {
  const source = await guest.reaches('ACTIVE');
  const target = guest.hosts.find((host) => host !== source);
  await migrate(guest, target);
  await until('the copying', async () => {
    const [migration] = (await guest.call('GET', `${guest.path}/migrations`)).migrations;
    return migration?.status !== 'preparing';
  });
  await guest.cutPower({ source, target }[side]);
  await guest.writes();
};

testFaults({
  'a live migration, and a restart of each agent': {
    rounds: 1,
    async inject(guest, t) {
      const [source, { length }] = [await guest.reaches('ACTIVE'), guest.boots()];
      const target = guest.hosts.find((host) => host !== source);
      await migrate(guest, target);
      t.is(await guest.reaches('ACTIVE'), target);
      for (const host of guest.hosts) {
        await host.stop();
        if (host === target) await sleep(2 * leaseMs);
        await guest.heal();
      }
      t.is(await guest.reaches('ACTIVE'), target);
      t.is(guest.boots().length, length, 'the guest never rebooted');
    },
  },
  'a power cut of the source during a migration': { rounds: 1, inject: killDuringMigration('source') },
  'a power cut of the target during a migration': { rounds: 1, inject: killDuringMigration('target') },
});
