/** A new route that changes something fails here until the scenario `dense` has an action for it. */
import test from 'ava';
import { areas } from './areas.ts';
import { leftOut } from './left-out.ts';
import { changingCalls } from './routes.ts';

const decided = [...areas.flatMap(({ actions }) => Object.keys(actions)), ...Object.values(leftOut).flat()];

test('every call that changes something is an action of the simulator, or is listed as left out', (t) => {
  t.deepEqual(
    [...changingCalls.keys()].filter((title) => !decided.includes(title)),
    [],
    'Add an action in test/sim/dense/areas/',
  );
});

test('every action and every entry of that list is a call, and is there once', (t) => {
  t.deepEqual(
    decided.filter((title, at) => !changingCalls.has(title) || decided.indexOf(title) !== at),
    [],
  );
});
