/**
 * Wide tables on 5 to 7 hosts, under the faults of `names.ts`. The run starts at format 1 and each host reaches the
 * format of the first or the second move at a moment of its own, so the rows move while clients use them.
 */
import { fairWeather } from '../network.ts';
import { soundParts } from '../program/cluster-host.ts';
import type { Scenario } from '../scenario.ts';
import { runTables, type TablesShape } from './names.ts';

const wide: TablesShape = {
  records: (random) => ({
    groups: 3,
    keys: random.pick([2, 8]),
    pairs: 0,
    readShare: 0.6,
    rowShare: 0.5,
    deleteShare: 0.4,
    rowDeleteShare: 0.4,
  }),
  usual: (random) => ({ ...fairWeather, lossRate: random.pick([0, 0.02]) }),
  isWide: true,
};

export const wideScenario = (): Scenario => ({
  name: 'wide',
  run: (world) => runTables(world, soundParts, wide),
});
