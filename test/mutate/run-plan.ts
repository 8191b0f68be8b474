/** The program in the sandbox: tries the mutants of a plan, and prints the report. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { treeCpuSeconds } from '../runner/process-tree.ts';
import { cached, recall, remember } from './cache.ts';
import type { Mutant } from './mutants.ts';
import type { Plan } from './sandbox.ts';
import { openSearch } from './search.ts';
import { type RunTrial, type Target, trialsIn } from './trial.ts';

const scratch = process.argv[2];
const { mutants, testFiles, tree }: Plan = JSON.parse(readFileSync(join(scratch, 'plan.json'), 'utf8'));
const names = mutants.map(({ name }) => name);

/** An interrupted run resumes by replaying its trials. A trial that is repeated within a run is made again. */
const repeats = new Map<string, number>();
const run: RunTrial = (target, active, gapSecondsMax) => {
  const key = JSON.stringify([target, active]);
  repeats.set(key, (repeats.get(key) ?? 0) + 1);
  return cached([tree, names, key, repeats.get(key)], () => trialsIn(scratch)(target, active, gapSecondsMax));
};

const search = openSearch(run, {
  onVerdict(name, { outcome, ...target }) {
    remember(['killer', name], target);
    console.log(`${outcome} ${name} in ${[target.file, target.title].filter(Boolean).join(' > ')}`);
  },
  onBroken: (file, failure) => console.log(`Left out ${file}, which fails without a mutant: ${failure}`),
});

const killers = await cached([tree, names], async () =>
  names.map((name) => recall<Target>(['killer', name])),
);
for (const [index, killer] of killers.entries())
  if (testFiles.includes(killer?.file)) await search.tryTest(killer, [names[index]]);
for (const [index, file] of testFiles.entries()) {
  const left = names.length - search.verdicts.size;
  if (left === 0) break;
  console.error(`[${index + 1}/${testFiles.length}] ${file}, ${left} mutants left`);
  await search.tryFile(file);
}

const outcomeOf = ({ name }: Mutant): string =>
  search.verdicts.get(name)?.outcome ?? (search.covered.has(name) ? 'survived' : 'uncovered');
const excerpt = (code: string): string => code.replace(/\s+/g, ' ').slice(0, 120);

const {
  killed = [],
  timeout = [],
  survived = [],
  uncovered = [],
  invalid = [],
} = Object.groupBy(mutants, outcomeOf);
for (const mutant of [...survived, ...uncovered]) {
  console.log(`${outcomeOf(mutant)} ${mutant.name} at line ${mutant.location.start.line + 1}`);
  console.log(`  - ${excerpt(mutant.original)}\n  + ${excerpt(mutant.replacement)}`);
}
const caught = killed.length + timeout.length;
const valid = mutants.length - invalid.length;
console.log(
  `Caught ${caught} of ${valid} (${((100 * caught) / (valid || 1)).toFixed(1)}%), ${timeout.length} by a timeout. ` +
    `${survived.length} survived, ${uncovered.length} uncovered. Not counted: ${invalid.length} invalid. ` +
    `${treeCpuSeconds(1).toFixed(0)} s of CPU.`,
);
process.exitCode = caught === valid ? 0 : 1;
