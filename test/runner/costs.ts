/** What each test file costs. `--record` writes costs.json, and `--full` adds the files that it lacks. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { FileResult } from './batch.ts';

export type Cost = Pick<FileResult, 'cpuSeconds' | 'wallSeconds'>;

const path = new URL('costs.json', import.meta.url);
const recorded: Record<string, [cpuSeconds: number, wallSeconds: number]> = JSON.parse(
  readFileSync(path, 'utf8'),
);

export const isSlow = (file: string): boolean => !/(?<!\.slow)\.test\.ts$/.test(file);

export const isRecorded = (file: string): boolean => file in recorded;

/** A slow file that was never measured counts as one that keeps a core busy. */
export const costOf = (file: string): Cost => {
  const [cpuSeconds, wallSeconds] = recorded[file] ?? (isSlow(file) ? [120, 120] : [1, 1]);
  return { cpuSeconds, wallSeconds };
};

/** For the order of a run. A slow file that was never measured may be the longest, so it starts first. */
export const plannedCostOf = (file: string): Cost =>
  isSlow(file) && !isRecorded(file) ? { cpuSeconds: 3_600, wallSeconds: 3_600 } : costOf(file);

export const cpuBudgetSeconds = (file: string): number => (isSlow(file) ? 600 : 10);

export const recordCost = ({ file, cpuSeconds, wallSeconds }: FileResult): void => {
  recorded[file] = [cpuSeconds, wallSeconds].map((seconds) => Math.ceil(seconds * 10) / 10);
  const files = Object.keys(recorded).filter(existsSync).sort();
  writeFileSync(
    path,
    `{\n${files.map((each) => `  "${each}": [${recorded[each].join(', ')}]`).join(',\n')}\n}\n`,
  );
};
