/** A short run of whole agents. CI and `npm run sim` run long ones. */
import test from 'ava';
import { cloudScenario } from '../scenario/cloud.ts';
import { runSeed } from '../scenario.ts';

test.serial('simulator: a cloud of whole agents keeps the laws', async (t) => {
  const { violation, operations, faults } = await runSeed(cloudScenario({ busyMs: 20_000 }), 3);
  t.is(violation, undefined);
  t.true(operations > 0 && faults.size > 0);
});
