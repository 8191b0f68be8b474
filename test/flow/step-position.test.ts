import test from 'ava';
import { openSagaStore } from '../../agent/flow/saga-store.ts';
import { openSagas } from '../../agent/flow/sagas.ts';
import { indexAt, positionAt } from '../../agent/flow/step-position.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { fakeRuntime } from '../fake/http.ts';

const kindOf = (names, ran = []) => ({
  name: 'trip',
  indexedSteps: ['a', 'b', 'c'],
  steps: names.map((name) => ({
    name,
    act: async () => ran.push(name),
    undo: async () => ran.push(`undo ${name}`),
  })),
});
const newSteps = ['x', 'a', 'b', 'y', 'c'];

/** What a release with two inserted steps does with a stored saga. */
const resumed = async (position, phase = 'acting') => {
  const keyValue = memoryKeyValue();
  await openSagaStore(keyValue).save('id', { kind: 'trip', state: 0, phase, finishedAtMs: 0, ...position });
  const ran = [];
  const sagas = openSagas({ keyValue, runtime: fakeRuntime() });
  sagas.define(kindOf(newSteps, ran));
  await sagas.resume();
  await sagas.wait('id');
  return ran;
};

test('saga: one that format 1 stored by index resumes at the step that the index meant', async (t) => {
  t.deepEqual(await resumed({ step: 1 }), ['b', 'y', 'c']);
  t.deepEqual(await resumed({ step: 3 }), []);
  t.deepEqual(await resumed({ step: 1 }, 'undoing'), ['undo b', 'undo a', 'undo x']);
});

test('saga: one stored by name resumes at that step', async (t) => {
  t.deepEqual(await resumed(positionAt(kindOf(['a', 'b', 'y', 'c']), 2)), ['y', 'c']);
});

test('saga: an agent of format 1 finds its own index, and its progress counts after the next upgrade', async (t) => {
  const atB = positionAt(kindOf(newSteps), 2);
  t.is(atB.step, 1);
  t.deepEqual(await resumed({ ...atB, step: 2 }), ['c']);
});

test('saga: an unknown step is refused', (t) => {
  t.throws(() => indexAt(kindOf(newSteps), positionAt(kindOf(['z']), 0)), { message: /no step "z"/ });
});
