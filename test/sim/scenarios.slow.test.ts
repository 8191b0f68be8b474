/** One seed of the quick scenarios. `npm run sim` and the tests in `bugs/` run many more. */
import test from 'ava';
import { runSeed } from './scenario.ts';
import { scenarioOf } from './scenarios.ts';

for (const name of [
  'membership',
  'clocks',
  'roster',
  'ring',
  'register',
  'rows',
  'containers',
  'cluster',
  'growth',
  'flow',
  'disks',
  'backups',
])
  test.serial(`simulator: the agent passes a seed of the scenario ${name}`, async (t) => {
    t.is((await runSeed(scenarioOf(name), 1)).violation, undefined);
  });
