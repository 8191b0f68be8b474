import { fuzz } from './run.ts';
import { openTargets } from './targets.ts';

/**
 * The same inputs each time, so that a change is judged by what it changed. `npm run fuzz -- --from NUMBER` looks for
 * new ones; what it finds becomes a test of its decoder.
 */
const from = 0;

/** A test that gives this many mutated inputs to the decoders. */
export const search = (inputs: number) => async (t) => {
  t.timeout(600_000);
  const targets = await openTargets();
  t.teardown(async () => {
    for (const target of targets) await target.close?.();
  });
  const { failures, refused, taken, byTarget } = await fuzz(targets, { from, inputs });
  t.log(`${inputs} inputs from ${from} to ${byTarget.size} decoders, ${refused} refused, ${taken} taken`);
  t.deepEqual(failures, []);
  t.true(refused > inputs / 4 && taken > inputs / 10, 'both kinds of inputs come up');
};
