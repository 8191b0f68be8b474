import test from 'ava';
import { failoverScenario } from '../scenario/failover.ts';
import { failoverBugs } from './failover.ts';
import { isCaught } from './search.ts';

for (const [bug, { plant, opening }] of Object.entries(failoverBugs))
  test.serial(bug, isCaught, {
    broken: failoverScenario(plant, { opening, isCalm: true }),
    sound: failoverScenario(undefined, { opening, isCalm: true }),
    seen: /Once: /,
    seedsMax: 20,
  });
