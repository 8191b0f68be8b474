import test from 'ava';
import { runSeed } from './scenario.ts';
import { scenarios } from './scenarios.ts';

for (const scenario of scenarios)
  test.serial(`simulator: the agent passes a seed of the scenario ${scenario.name}`, async (t) => {
    t.is((await runSeed(scenario, 1)).violation, undefined);
  });
