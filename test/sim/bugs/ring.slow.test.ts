import test from 'ava';
import { ringScenario } from '../scenario/ring.ts';
import { ringBugs } from './ring.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(ringBugs))
  test.serial(bug, isCaught, { broken: ringScenario(parts), sound: ringScenario() });
