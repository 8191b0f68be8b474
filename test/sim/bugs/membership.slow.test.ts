import test from 'ava';
import { membershipScenario } from '../scenario/membership.ts';
import { membershipBugs } from './membership.ts';
import { isCaught } from './search.ts';

for (const [bug, parts] of Object.entries(membershipBugs))
  test.serial(bug, isCaught, {
    broken: membershipScenario(parts),
    sound: membershipScenario(),
    seedsMax: 1_000,
  });
