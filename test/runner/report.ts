/** What the runner prints. */
import { type FileResult, hasFailed, type TestResult } from './batch.ts';
import { cpuBudgetSeconds } from './costs.ts';

const marks = { passed: '✔', failed: '✘', skipped: '- [skip]' };

const indent = (text: string): string =>
  text
    .split('\n')
    .filter((line) => line.trim() && !/^\s+at .*(node_modules\/ava\/|node:internal)/.test(line))
    .map((line) => `      ${line}`)
    .join('\n');

export const printTest = (
  file: string,
  { title, outcome, durationMs = 0, error, logs = [] }: TestResult,
): void => {
  const duration = durationMs >= 100 ? ` (${(durationMs / 1_000).toFixed(1)} s)` : '';
  console.log(`  ${marks[outcome]} ${file} › ${title}${duration}`);
  for (const text of [...logs, error]) if (text) console.log(indent(text));
};

const costText = (wallSeconds: number, cpuSeconds: number): string =>
  `${wallSeconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU`;

export const printFile = (result: FileResult): void =>
  console.log(
    `${hasFailed(result) ? 'FAIL' : 'done'} ${result.file}: ${costText(result.wallSeconds, result.cpuSeconds)}`,
  );

export const printSummary = (results: readonly FileResult[], notRun: number, wallSeconds: number): void => {
  console.log();
  for (const { file, cpuSeconds } of results.toSorted((a, b) => b.cpuSeconds - a.cpuSeconds))
    if (cpuSeconds > cpuBudgetSeconds(file))
      console.log(
        `Over its budget of ${cpuBudgetSeconds(file)} s of CPU: ${file}, ${cpuSeconds.toFixed(1)} s`,
      );
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const { file, tests } of results)
    for (const test of tests) {
      counts[test.outcome] += 1;
      if (test.outcome === 'failed') printTest(file, test);
    }
  const cpuSeconds = results.reduce((sum, result) => sum + result.cpuSeconds, 0);
  console.log(
    `Files: ${results.length} in ${costText(wallSeconds, cpuSeconds)}${notRun ? `; ${notRun} not run` : ''}`,
  );
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
};
