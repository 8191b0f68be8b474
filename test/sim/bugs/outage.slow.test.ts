import test from 'ava';
import { outageScenario } from '../scenario/outage.ts';
import { outageBugs } from './outage.ts';
import { isCaught } from './search.ts';

for (const [bug, { seen, ...parts }] of Object.entries(outageBugs))
  test.serial(bug, isCaught, { broken: outageScenario(parts), sound: outageScenario(), seen });
