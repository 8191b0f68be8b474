import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { planBatches, runInSlots } from './schedule.ts';

const costs = {
  'test/a/one.test.ts': [1, 2],
  'test/a/two.test.ts': [1, 2],
  'test/b/long.test.ts': [1, 9],
  'test/a/heavy.slow.test.ts': [90, 60],
  'test/a/heavier.slow.test.ts': [90, 70],
  'test/a/light.slow.test.ts': [5, 60],
};
const batches = planBatches(Object.keys(costs), (file) => ({
  cpuSeconds: costs[file][0],
  wallSeconds: costs[file][1],
}));
const nameOf = ({ files }) => files.map((file) => file.split(/[/.]/)[2]).join('+');

const runningAtEachStart = async (slots) => {
  const [running, seen] = [new Set(), []];
  await runInSlots(batches, slots, async (batch) => {
    seen.push([...running.add(batch)].map(nameOf).join(' '));
    await setImmediate();
    running.delete(batch);
  });
  return seen;
};

test("a module's quick files share a process, the longest starts first, and a heavy file has two cores", async (t) => {
  t.deepEqual(await runningAtEachStart(4), [
    'long',
    'long one+two',
    'long one+two light',
    'heavier',
    'heavy',
  ]);
});

test('a file that needs more slots than there are runs alone', async (t) => {
  t.deepEqual(await runningAtEachStart(1), ['long', 'one+two', 'light', 'heavier', 'heavy']);
});
