import { lightWork, powerTest, survivesCuts } from './power-test.ts';
import { openGuests } from './workloads/guests.ts';
import { openKeyRotations } from './workloads/key-rotations.ts';

powerTest()('power cuts during a join and key rotations lose nothing', (t) =>
  survivesCuts(t, ['power cut of all', 'power cut of all, during a join', 'power cut'], {
    fileSystems: ['xfs', 'ext4'],
    work: lightWork,
    workloads: async (rig) => [await openGuests(rig), openKeyRotations(rig, 8_000)],
  }),
);
