/** Power cuts under a real guest. */
import { testFaults } from './guest-cluster.ts';

testFaults({
  'a power cut of its host': {
    rounds: 2,
    async inject(guest, t) {
      const [host, { length }] = [await guest.reaches('ACTIVE'), guest.boots()];
      await guest.cutPower(host);
      await guest.writes(length);
      t.not(await guest.reaches('ACTIVE'), host);
    },
  },
  'a power cut of all hosts': {
    rounds: 1,
    async inject(guest) {
      const { length } = guest.boots();
      await Promise.all(guest.hosts.map(guest.cutPower));
      for (const host of guest.hosts) host.launch();
      await guest.writes(length);
    },
  },
});
