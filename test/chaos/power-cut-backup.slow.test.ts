import { lightWork, powerTest, survivesCuts } from './power-test.ts';
import { openBackups } from './workloads/backups.ts';
import { openGuests } from './workloads/guests.ts';
import { openRestorePoints } from './workloads/restore-points.ts';

powerTest()('backups and restore points that power cuts have interrupted give the guest back', (t) =>
  survivesCuts(t, ['power cut', 'power cut of all'], {
    work: lightWork,
    async workloads(rig) {
      const guests = await openGuests(rig);
      return [guests, openRestorePoints(rig, guests, 6_000), await openBackups(rig, guests, 2_000)];
    },
  }),
);
