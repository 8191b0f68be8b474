import test from 'ava';
import { disksScenario } from '../scenario/disks.ts';
import { diskBugs } from './disks.ts';
import { isCaught } from './search.ts';

for (const [bug, plant] of Object.entries(diskBugs))
  test.serial(bug, isCaught, {
    broken: disksScenario(plant),
    sound: disksScenario(),
    seen: /a flushed write is lost|two histories|stale epoch|reading clone.*no replica is intact/,
  });
