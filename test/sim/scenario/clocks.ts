/**
 * Hosts stamp items with a lifetime and delete those that are due, while single clocks run ahead or behind, all jump,
 * and hosts crash or are cut off. Nothing goes early by the true time, and deletion resumes without an operator.
 */
import { agreedMs, hasPassed, latestMs } from '../../../agent/runtime/deletion.ts';
import { dayMs, minuteMs, secondMs } from '../../../proto/units.ts';
import { clockCluster } from '../clock-cluster.ts';
import { nemesis } from '../nemesis.ts';
import { fairWeather } from '../network.ts';
import type { Scenario } from '../scenario.ts';

const busyMs = 10 * minuteMs;
/** Less than any jump, and more than the whole run. */
const keepMs = 7 * dayMs;
/** A host that was off during a jump may wait for as long as it was off. */
const settleMs = 2 * busyMs;

const run = async (world, { stamp = latestMs, isDue = hasPassed, openStore = undefined }) => {
  const { random } = world;
  const { network, nodes, pass } = clockCluster(world, random.pick([1, 2, 3, 3, 5, 9]), {
    openStore,
    drift: 0.02,
  });
  await pass(10 * secondMs);
  const wrong = (victims, sign) => {
    const days = sign * random.pick([8, 40, 3_000]);
    const set = (ms) => {
      for (const each of victims) each.setClock(ms);
    };
    set(days * dayMs);
    return { what: `${days} days on ${victims.map(({ id }) => id).join(' ')}`, mend: () => set(0) };
  };
  const faults = nemesis(
    { world, network, nodes },
    {
      kinds: ['crash', 'power cut', 'pause', 'split'],
      harms: {
        'clock ahead': () => wrong([random.pick(nodes)], 1),
        'clock behind': () => wrong([random.pick(nodes)], -1),
        'all clocks jump': () => wrong(nodes, random.pick([-1, 1])),
      },
      everyMs: random.between(10, 60) * secondMs,
      lastMs: [5 * secondMs, minuteMs],
      storm: fairWeather,
    },
  );

  let first = { endsAtMs: Infinity, by: '' };
  let operations = 0;
  while (world.nowMs() < busyMs) {
    await pass(secondMs);
    for (const { id, program } of nodes.filter((each) => each.program && !each.paused)) {
      operations++;
      const endsAtMs = stamp(program.clock) + keepMs;
      if (endsAtMs < first.endsAtMs) first = { endsAtMs, by: id };
      if (isDue(program.clock, first.endsAtMs))
        return { operations, violation: `${id} deleted early what ${first.by} had stamped` };
    }
  }
  faults.heal();
  await pass(minuteMs);
  const isResumed = () => nodes.every(({ program }) => agreedMs(program.clock) !== undefined);
  await world.run(world.nowMs() + settleMs, isResumed);
  return isResumed() ? { operations } : { operations, violation: 'deletion is still held' };
};

export const clocksScenario = (parts = {}): Scenario => ({
  name: 'clocks',
  run: (world) => run(world, parts),
});
