import test from 'ava';
import { denseBugs } from './dense.ts';
import { withBug } from './plant.ts';
import { isCaught } from './search.ts';

const { denseScenario } = await import('../scenario/dense.ts');

for (const [bug, { focus, seen }] of Object.entries(denseBugs))
  test.serial(bug, isCaught, {
    broken: withBug(bug, denseScenario(focus)),
    sound: denseScenario(focus),
    seen,
    seedsMax: 10,
  });
