import test from 'ava';
import { watchScenario } from '../scenario/watch.ts';
import { watchBugs } from './cluster.ts';
import { isCaught } from './search.ts';

const focus = { hosts: 4, faults: ['pause'], splitRows: 1_000, putDelayMs: 300 };

for (const [bug, parts] of Object.entries(watchBugs))
  test.serial(bug, isCaught, {
    broken: watchScenario(parts, focus),
    sound: watchScenario(undefined, focus),
    seen: /did not see/,
  });
