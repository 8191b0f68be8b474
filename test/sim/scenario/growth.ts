/**
 * The cluster scenario, with its faults and checkers, while the partition count grows: because hosts join, and because
 * an operator asks. In some runs ranges split at the same time, registers are wide, or hosts take seconds to split a
 * partition on their disk.
 */
import { type ClusterParts, soundParts } from '../program/cluster-host.ts';
import type { Scenario } from '../scenario.ts';
import { runCluster } from './cluster.ts';

export const growthScenario = (parts: ClusterParts = soundParts): Scenario => ({
  name: 'growth',
  run(world) {
    const { random } = world;
    const growth = {
      partitionBits: random.pick([0, 1, 2]),
      partitionsPerHostMin: random.pick([0, 0, 2]),
      growthSteps: random.pick([1, 2, 8]),
      startWaitMs: random.pick([0, 5_000]),
      reindexRows: random.pick([1, 4, 250]),
      reindexPauseMs: random.pick([1, 50, 300]),
    };
    const variant = random.pick([{}, {}, { hasWideRegisters: true }, { splitRows: random.pick([2, 4]) }]);
    return runCluster(world, { ...parts, ...variant, growth }, () => ({
      groups: random.pick([2, 4]),
      keys: variant.splitRows ? 6 : random.pick([2, 4]),
      readShare: random.pick([0.3, 0.6]),
      rowShare: random.pick([0.3, 0.5, 0.8]),
    }));
  },
});
