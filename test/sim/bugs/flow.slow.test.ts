import test from 'ava';
import { flowScenario } from '../scenario/flow.ts';
import { flowBugs } from './flow.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(flowBugs))
  test.serial(bug, isCaught, { broken: flowScenario(parts), sound: flowScenario() });
