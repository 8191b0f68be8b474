import { powerCuts } from './power-faults.ts';
import { powerTest, survivesCuts } from './power-test.ts';
import { openGuests } from './workloads/guests.ts';
import { openResources } from './workloads/resources.ts';

powerTest()('power cuts lose nothing that was acknowledged, and the cluster returns by itself', (t) =>
  survivesCuts(t, powerCuts, {
    workloads: async (rig) => [await openGuests(rig), await openResources(rig, 700)],
  }),
);
