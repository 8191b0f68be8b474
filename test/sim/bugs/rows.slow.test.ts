import test from 'ava';
import { rowsScenario } from '../scenario/rows.ts';
import { rowBugs } from './cluster.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(rowBugs))
  test.serial(bug, isCaught, { broken: rowsScenario(parts), sound: rowsScenario() });
