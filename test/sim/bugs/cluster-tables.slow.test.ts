import test from 'ava';
import { clusterScenario } from '../scenario/cluster.ts';
import { tableBugs } from './cluster.ts';
import { isCaught } from './search.ts';

for (const [bug, { parts, focus, seen }] of Object.entries(tableBugs))
  test.serial(bug, isCaught, {
    broken: clusterScenario(parts, focus),
    sound: clusterScenario(undefined, focus),
    seen,
  });
