import test from 'ava';
import { registerScenario } from '../scenario/register.ts';
import { registerBugs } from './register.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(registerBugs))
  test.serial(bug, isCaught, { broken: registerScenario(parts), sound: registerScenario(), seedsMax: 2_000 });
