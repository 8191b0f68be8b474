import test from 'ava';
import { namesScenario } from '../scenario/names.ts';
import { clearingBugs } from './clearing.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(clearingBugs))
  test.serial(bug, isCaught, { broken: namesScenario(parts), sound: namesScenario(), seedsMax: 500 });
