/**
 * One to three whole agents, and one caller who never rests. Every call that changes something is an action, and after each the cloud
 * must be what a plain model says. docs/design/simulator.md has more.
 */
import { startRun } from '../dense/run.ts';
import type { Scenario } from '../scenario.ts';
import { runCloud } from '../whole/cloud.ts';

/** Fixes what a seed otherwise draws. */
export interface Focus {
  readonly hostCount?: number;
  readonly operations?: number;
  /** Only those whose titles it matches. */
  readonly actions?: RegExp;
  readonly episodes?: readonly string[];
  readonly faults?: readonly string[];
  readonly handsOver?: boolean;
}

/** By the number of hosts, so that all runs cost about the same. */
const operationsFor = { 1: 1000, 2: 500, 3: 300 };
const pauseCount = 4;
/** Ends a run in which too few actions are possible. */
const drawsPerOperationMax = 50;

export const denseScenario = (focus: Focus = {}): Scenario => ({
  name: 'dense',
  eventsMax: 20_000_000,
  async run(world) {
    let run: Awaited<ReturnType<typeof startRun>>;
    const outcome = await runCloud(world, async (cloud) => {
      const random = world.random.fork();
      const {
        hostCount = random.pick([1, 1, 1, 1, 1, 2, 3, 3]),
        operations = operationsFor[hostCount],
        handsOver = hostCount === 1 && random.chance(0.3),
      } = focus;
      run = await startRun(cloud, random, hostCount, focus);
      for (let [pauses, draws] = [1, 0]; pauses <= pauseCount; pauses++) {
        const end = (operations * pauses) / pauseCount;
        while (world.deeds.operation < end && draws++ < drawsPerOperationMax * end) await run.act();
        await run.pause();
      }
      if (handsOver) await run.handOver();
    });
    return { ...outcome, reach: run.reach.report() };
  },
});
