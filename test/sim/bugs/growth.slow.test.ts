import test from 'ava';
import { growthScenario } from '../scenario/growth.ts';
import { growthBugs } from './growth.ts';
import { isCaught } from './search.ts';

for (const [bug, { parts, seen }] of Object.entries(growthBugs))
  test.serial(bug, isCaught, { broken: growthScenario(parts), sound: growthScenario(), seen });
