/** A few seeds. `npm run sim:servers` runs any number, and `--trace` shows what happened in one. */
import test from 'ava';
import { runSeed } from './run.ts';

for (let seed = 1; seed <= 10; seed += 1)
  test.serial(`servers: overlapping requests under faults keep their promises, seed ${seed}`, async (t) => {
    const { error, requests } = await runSeed(seed);
    t.is(error, undefined);
    t.true(requests.some(({ outcome }) => outcome === 'done'));
  });
