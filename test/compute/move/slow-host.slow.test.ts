/** A live migration to a host whose agent gets a small share of the CPU. */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../until.ts';
import { testFaults } from './guest-cluster.ts';

const [stoppedMs, runningMs] = [2_500, 150];
/** A host is unfit if a trial machine takes 30 s to start. Each stall counts as one of them, so many more would make it so. */
const earlyStallsMax = 10;

testFaults({
  'a live migration to an overloaded host': {
    rounds: 1,
    async inject(guest, t) {
      const [source, { length }] = [await guest.reaches('ACTIVE'), guest.boots()];
      const target = guest.hosts.find((host) => host !== source);
      await guest.act({ 'os-migrateLive': { host: target.name, block_migration: 'auto' } });
      const stall = async () => {
        target.pause();
        await sleep(stoppedMs);
        target.resume();
        // On a slow CPU, `runningMs` is too short to keep a connection. So the target also runs until it answers a request.
        await Promise.all([sleep(runningMs), guest.town.user.call(target, 'GET', guest.path)]);
      };
      const isCopying = async () =>
        (await guest.call('GET', `${guest.path}/migrations`)).migrations[0]?.status !== 'preparing';
      for (let stalls = 0; stalls < earlyStallsMax && !(await isCopying()); stalls += 1) await stall();
      await until('the copying has begun', isCopying);
      // No more, or a guest's memory would take many minutes.
      await stall();
      await stall();
      const host = await guest.reaches('ACTIVE');
      const [{ request_id }] = (await guest.call('GET', `${guest.path}/os-instance-actions`)).instanceActions;
      const { instanceAction } = await guest.call('GET', `${guest.path}/os-instance-actions/${request_id}`);
      t.log(instanceAction.events[0].start_time, 'to', instanceAction.events[0].finish_time);
      t.like(instanceAction, { action: 'live-migration', events: [{ result: 'Success' }] });
      t.is(host.name, target.name);
      t.is(guest.boots().length, length, 'the guest never rebooted');
    },
  },
});
