/** `npm test` and `npm run test:full`. docs/develop/gate.md describes them. */
import { globSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { relative } from 'node:path';
import { InvalidArgumentError, Option, program } from 'commander';
import { type FileResult, hasFailed, runBatch } from './batch.ts';
import { isRecorded, isSlow, plannedCostOf, recordCost } from './costs.ts';
import { hashOf, inputsOf, isShared, readTree } from './inputs.ts';
import { leftToCi } from './left-to-ci.ts';
import { makeMemoryFolder } from './memory-folder.ts';
import { printFile, printSummary, printTest } from './report.ts';
import { openResults } from './results.ts';
import { planBatches, runInSlots, slotsPerCore } from './schedule.ts';
import { setUp } from './set-up.ts';

const parseCount = (text: string): number => {
  if (!/^[1-9]\d{0,3}$/.test(text)) throw new InvalidArgumentError('Give a whole number from 1 to 9999.');
  return Number(text);
};
const parseDurationMs = (text: string): number => {
  const [, count, unit] = text.match(/^(\d+)([sm])$/) ?? [];
  if (!unit) throw new InvalidArgumentError('Give seconds or minutes, such as 30s or 10m.');
  return parseCount(count) * (unit === 's' ? 1_000 : 60_000);
};

const options = program
  .name('npm test --')
  .argument(
    '[paths...]',
    'test files or folders, slow files included (default: the quick files, except those left to CI)',
  )
  .option('--quick', 'leave out slow files')
  .addOption(
    new Option('--full', 'include slow files, keep earlier passes, and record missing costs').conflicts(
      'match',
    ),
  )
  .addOption(new Option('--record', "store each file's cost in test/runner/costs.json").conflicts('match'))
  .option('-m, --match <pattern>', 'run the tests with such a title', (each, all = []) => [...all, each])
  .option('--seed <text>', "the seed of the quick files' randomness", '1')
  .option(
    '-c, --concurrency <slots>',
    'quick files at once; a slow file takes two slots for each core that it uses',
    parseCount,
    slotsPerCore * availableParallelism(),
  )
  .option('-s, --serial', 'run one test at a time')
  .option(
    '-T, --timeout <time>',
    'fail a file after so long without a result (default: 10m, slow files 40m)',
    parseDurationMs,
  )
  .option('--fail-fast', 'stop at the first failure')
  .option('-v, --verbose', 'print every test (the default for a single file)')
  .parse()
  .opts();

const filesAt = (path: string): string[] => {
  const found = globSync(path).flatMap((each) =>
    statSync(each).isDirectory() ? globSync(`${each}/**/*.test.ts`) : each,
  );
  const files = found.map((file) => relative('.', file)).filter((file) => /\.(test|suite)\.ts$/.test(file));
  return files.length > 0 ? files.sort() : program.error(`error: there is no test file at ${path}`);
};
const paths = program.args;
const isQuick = options.quick || (paths.length === 0 && !options.full);
const leftOut = paths.length === 0 && !options.full && !options.match ? leftToCi : [];
if (leftOut.length > 0)
  console.log(`${leftOut.length} quick files are left to CI. "npm test -- --quick test" includes them.`);
const files = [...new Set((paths.length > 0 ? paths : ['test']).flatMap(filesAt))].filter(
  (file) => !(isQuick && isSlow(file)) && !leftOut.includes(file),
);

const tree = options.full && readTree();
const storePath =
  tree && `.cache/test-results/${hashOf(tree, isShared)}-${encodeURIComponent(options.seed)}.jsonl`;
const inputs = new Map(tree ? files.map((file) => [file, hashOf(tree, inputsOf(file))]) : []);
const stored = storePath ? openResults(storePath, inputs) : undefined;
const results: FileResult[] = files.flatMap(
  (file) => stored?.passes.find((pass) => pass.file === file) ?? [],
);
if (stored) console.log(`${results.length} of ${files.length} files have passed already (${storePath}).`);
const due = files.filter((file) => !results.some((result) => result.file === file));
await setUp(due);

const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stopping.abort());
const isVerbose = options.verbose || files.length === 1;
const quickFolder = process.env.TMPDIR ?? makeMemoryFolder();
const startMs = performance.now();

await runInSlots(planBatches(due, plannedCostOf), options.serial ? 1 : options.concurrency, async (batch) => {
  const isSlowBatch = batch.files.some(isSlow);
  const run = runBatch(batch.files, {
    // Slow files name things that the whole machine shares, such as network namespaces, at random.
    seed: isSlowBatch ? undefined : options.seed,
    env: quickFolder && !isSlowBatch ? { TMPDIR: quickFolder } : {},
    match: options.match,
    serial: options.serial,
    failFast: options.failFast,
    silenceMsMax: options.timeout ?? (isSlowBatch ? 40 : 10) * 60_000,
    signal: AbortSignal.any([stopping.signal]),
    onTest(file, test) {
      // The summary has the details of a failure.
      if (test.outcome !== 'passed') printTest(file, { title: test.title, outcome: test.outcome });
      else if (isVerbose) printTest(file, test);
    },
  });
  for await (const result of run) {
    if (tree && inputs.get(result.file) !== hashOf(readTree(), inputsOf(result.file))) {
      console.error(`A source of ${result.file} has changed, so the run stops. The same command resumes it.`);
      return stopping.abort();
    }
    results.push(result);
    stored?.add(result);
    printFile(result);
    const isWhole = result.tests.every(({ outcome }) => outcome === 'passed');
    if (options.record ? !hasFailed(result) : options.full && isWhole && !isRecorded(result.file))
      recordCost(result);
    if (options.failFast && hasFailed(result)) stopping.abort();
  }
});

const judged = stored ? results.map(stored.judge) : results;
const notRun = files.length - results.length;
printSummary(judged, notRun, (performance.now() - startMs) / 1_000);
if (notRun > 0 || judged.some(hasFailed)) process.exitCode = 1;
else if (judged.every(({ tests }) => tests.length === 0)) program.error('error: no test was selected');
