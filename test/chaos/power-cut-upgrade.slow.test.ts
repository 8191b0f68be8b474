import { checkOutOldRelease, lacksHistory } from '../upgrade/agents.ts';
import { lightWork, powerTest, survivesCuts } from './power-test.ts';
import { openGuests } from './workloads/guests.ts';
import { openResources } from './workloads/resources.ts';

/** The last release of format 8. */
const commit = '46e5382';

powerTest(lacksHistory(commit))('a power cut at each step of a rolling upgrade loses nothing', (t) =>
  survivesCuts(t, Array(3).fill('power cut of all, during an upgrade'), {
    release: checkOutOldRelease(t, commit),
    work: lightWork,
    workloads: async (rig) => [await openGuests(rig), await openResources(rig, 700)],
  }),
);
