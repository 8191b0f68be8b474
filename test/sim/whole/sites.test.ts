/** A short run of two clusters of whole agents. */
import test from 'ava';
import { sitesScenario } from '../scenario/sites.ts';
import { runSeed } from '../scenario.ts';

test.serial('simulator: two sites keep the laws, and their seed replays event for event', async (t) => {
  const scenario = sitesScenario({ commands: 1 });
  const [first, again] = [await runSeed(scenario, 11), await runSeed(scenario, 11)];
  t.is(first.violation, undefined);
  t.is(again.hash, first.hash);
});
