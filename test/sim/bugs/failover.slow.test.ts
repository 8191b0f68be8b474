import test from 'ava';
import { failoverScenario } from '../scenario/failover.ts';
import { failoverBugs } from './failover.ts';
import { isCaught } from './search.ts';

for (const [bug, { plant, focus }] of Object.entries(failoverBugs))
  test.serial(bug, isCaught, {
    broken: failoverScenario(plant, focus),
    sound: failoverScenario(undefined, focus),
    seen: /two running copies|outdated memory/,
  });
