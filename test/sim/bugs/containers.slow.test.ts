import test from 'ava';
import { containersScenario } from '../scenario/containers.ts';
import { containerBugs } from './containers.ts';
import { isCaught } from './search.ts';

for (const [bug, { openDirectory, seen }] of Object.entries(containerBugs))
  test.serial(bug, isCaught, {
    broken: containersScenario(openDirectory),
    sound: containersScenario(),
    seen,
  });
