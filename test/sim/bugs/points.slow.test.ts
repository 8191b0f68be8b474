import test from 'ava';
import { pointsScenario } from '../scenario/points.ts';
import { pointBugs } from './points.ts';
import { isCaught } from './search.ts';

for (const [bug, { plant, seen }] of Object.entries(pointBugs))
  test.serial(bug, isCaught, { broken: pointsScenario(plant), sound: pointsScenario(), seen });
