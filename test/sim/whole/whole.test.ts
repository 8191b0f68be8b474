/** Short runs of whole agents. CI and `npm run sim` run long ones. */
import test from 'ava';
import { cloudScenario } from '../scenario/cloud.ts';
import { sitesScenario } from '../scenario/sites.ts';
import { runSeed } from '../scenario.ts';

test.serial('simulator: a cloud of whole agents keeps the laws', async (t) => {
  const { violation, operations, faults } = await runSeed(cloudScenario({ busyMs: 20_000 }), 3);
  t.is(violation, undefined);
  t.true(operations > 0 && faults.size > 0);
});

test.serial('simulator: two sites keep the laws, and their seed replays event for event', async (t) => {
  const scenario = sitesScenario({ commands: 1 });
  const [first, again] = [await runSeed(scenario, 11), await runSeed(scenario, 11)];
  t.is(first.violation, undefined);
  t.is(again.hash, first.hash);
});
