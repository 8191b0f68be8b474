import test from 'ava';
import { lossScenario } from '../scenario/loss.ts';
import { lossBugs } from './cluster.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(lossBugs))
  test.serial(bug, isCaught, {
    broken: lossScenario(parts),
    sound: lossScenario(),
    seen: /not linearizable/,
  });
