/** A live migration to a host whose agent gets a small share of the CPU. */
import { setTimeout as sleep } from 'node:timers/promises';
import { testFaults } from './guest-cluster.ts';

const [stoppedMs, runningMs] = [2_500, 150];

testFaults({
  'a live migration to an overloaded host': {
    rounds: 1,
    async inject(guest, t) {
      const [source, { length }] = [await guest.reaches('ACTIVE'), guest.boots()];
      const target = guest.hosts.find((host) => host !== source);
      await guest.act({ 'os-migrateLive': { host: target.name, block_migration: 'auto' } });
      // On a slow CPU, `runningMs` is too short to keep a connection. So the target also runs until it answers a request.
      const runBriefly = () =>
        Promise.all([sleep(runningMs), guest.town.user.call(target, 'GET', guest.path)]);
      // Only until the copying has begun, or a guest's memory would take many minutes.
      for (let roundsLeft = 2; roundsLeft > 0; await runBriefly()) {
        target.pause();
        await sleep(stoppedMs);
        const [migration] = (await guest.call('GET', `${guest.path}/migrations`)).migrations;
        if (migration?.status !== 'preparing') roundsLeft -= 1;
        target.resume();
      }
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
