import test from 'ava';
import { runSeed } from './run.ts';

/** Declares one test for each seed. */
export const testSeeds = (first: number, last: number): void => {
  for (let seed = first; seed <= last; seed += 1)
    test.serial(`servers: overlapping requests under faults keep their promises, seed ${seed}`, async (t) => {
      const { error, requests } = await runSeed(seed);
      t.is(error, undefined);
      t.true(requests.some(({ outcome }) => outcome === 'done'));
    });
};
