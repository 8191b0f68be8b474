import test from 'ava';
import { splitScenario } from '../scenario/split.ts';
import { splitBugs } from './cluster.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(splitBugs))
  test.serial(bug, isCaught, {
    broken: splitScenario(parts),
    sound: splitScenario(),
    seen: /not linearizable/,
  });
