import { globSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { costOf, plannedCostOf } from './costs.ts';
import { planBatches, runInSlots, slotsPerCore } from './schedule.ts';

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

test("a module's quick files share a process, the longest starts first, and no light file overtakes a heavy one", async (t) => {
  t.deepEqual(await runningAtEachStart(4), [
    'long',
    'long one+two',
    'long one+two heavier',
    'heavy',
    'heavy light',
  ]);
});

test('a slow file without a recorded cost starts before the longest that has one', (t) => {
  const files = ['test/backup/there-and-back.slow.test.ts', 'test/new.slow.test.ts'];
  t.deepEqual(planBatches(files, plannedCostOf)[0].files, [files[1]]);
});

test('a file that needs more slots than there are runs alone', async (t) => {
  t.deepEqual(await runningAtEachStart(1), ['long', 'one+two', 'heavier', 'heavy', 'light']);
});

/** Runs the schedule on a model of a machine, where files slow down alike when they want more cores than there are. */
const modelSeconds = async (files, cores) => {
  const running = new Set();
  let seconds = 0;
  const sum = (batch, what) => batch.files.reduce((total, file) => total + costOf(file)[what], 0);
  const ended = runInSlots(planBatches(files, costOf), slotsPerCore * cores, (batch) => {
    const left = sum(batch, 'wallSeconds');
    return new Promise((end) => running.add({ end, left, load: sum(batch, 'cpuSeconds') / left }));
  });
  while (running.size > 0) {
    const step = Math.min(...[...running].map(({ left }) => left));
    seconds += step * Math.max(1, [...running].reduce((total, { load }) => total + load, 0) / cores);
    for (const each of running) {
      each.left -= step;
      if (each.left === 0 && running.delete(each)) each.end();
    }
    await setImmediate();
  }
  await ended;
  return seconds;
};

test('by their recorded costs, all files together keep two cores busy', async (t) => {
  const files = globSync('test/**/*.test.ts').sort();
  const cpuSeconds = files.reduce((sum, file) => sum + costOf(file).cpuSeconds, 0);
  const seconds = await modelSeconds(files, 2);
  t.log(`${Math.round(seconds / 60)} minutes for ${Math.round(cpuSeconds / 60)} of CPU`);
  t.true(cpuSeconds / seconds > 1.8);
});
