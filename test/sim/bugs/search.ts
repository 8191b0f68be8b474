/** Tests the checkers: searches for a seed that exposes a planted bug. The real code must pass the same seed. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runSeed, type Scenario } from '../scenario.ts';

export interface Search {
  readonly broken: Scenario;
  readonly sound: Scenario;
  /** What the violation must say. */
  readonly seen?: RegExp;
  /** Scenarios with short runs can afford more. */
  readonly seedsMax?: number;
}

/** The seed that last exposed each bug is tried first. */
const cacheFolder = '.cache/sim-seeds';

const findSeed = async (bug: string, { broken, seen = /./, seedsMax = 200 }: Search): Promise<number> => {
  mkdirSync(cacheFolder, { recursive: true });
  const path = join(cacheFolder, `${broken.name} ${bug}`);
  const last = Number(readFileSync(path, { encoding: 'utf8', flag: 'a+' })) || 1;
  for (const seed of new Set([last, ...Array.from({ length: seedsMax }, (_, index) => index + 1)])) {
    const { violation = '' } = await runSeed(broken, seed);
    // No checker has caught this: the planted code no longer fits the agent.
    if (/^(TypeError|ReferenceError): /.test(violation)) throw new Error(violation);
    if (!seen.test(violation)) continue;
    writeFileSync(path, String(seed));
    return seed;
  }
  throw new Error(
    `No violation matches ${seen} in ${seedsMax} seeds. Give the scenario a focus that provokes it.`,
  );
};

/** An ava macro: `test.serial(bug, isCaught, search)`. */
export const isCaught = {
  title: (bug: string): string => `simulator: ${bug} is caught, and the agent itself passes the same seed`,
  async exec(t, search: Search): Promise<void> {
    const seed = await findSeed(t.title, search);
    t.log(`seed ${seed}`);
    t.is((await runSeed(search.sound, seed)).violation, undefined);
  },
};
