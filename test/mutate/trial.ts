/** One run of a test file with some mutants switched on. It works only in the sandbox, where every process is ours. */
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { runBatch } from '../runner/batch.ts';
import { treeCpuSeconds } from '../runner/process-tree.ts';

export interface Target {
  readonly file: string;
  /** Only this test. */
  readonly title?: string;
}

export interface Trial {
  /** The title of the first failure, or `timeout`. */
  readonly failure?: string;
  readonly passed: readonly string[];
  /** The mutants whose code ran, switched on or not. */
  readonly reached: readonly string[];
  /** The longest time without a result. */
  readonly gapSeconds: number;
}

export type RunTrial = (target: Target, active: readonly string[], gapSecondsMax: number) => Promise<Trial>;

const tickMs = 200;

/** One of its threads runs, or waits for a CPU or a disk. */
const isBusy = (pid: number): boolean => {
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) =>
      /\) [RD] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8')),
    );
  } catch {
    // It has just ended.
    return true;
  }
};
const areTestsIdle = (): boolean =>
  !readdirSync('/proc').some(
    (name) => Number(name) > 1 && Number(name) !== process.pid && isBusy(Number(name)),
  );

export const trialsIn =
  (scratch: string): RunTrial =>
  async ({ file, title }, active, gapSecondsMax) => {
    const temporary = mkdtempSync(`${scratch}/`);
    writeFileSync(join(scratch, 'active'), active.join('\n'));
    writeFileSync(join(scratch, 'reached'), '');

    const failed = new AbortController();
    const passed: string[] = [];
    let idleSeconds = 0;
    let gapSeconds = 0;
    // Time that the tests compute or sleep. An overloaded machine adds nothing to it.
    const ownSeconds = (): number => treeCpuSeconds(1) + idleSeconds;
    let lastResult = ownSeconds();
    using _watchdog = setInterval(() => {
      if (areTestsIdle()) idleSeconds += tickMs / 1_000;
      gapSeconds = Math.max(gapSeconds, ownSeconds() - lastResult);
      if (gapSeconds > gapSecondsMax) failed.abort('timeout');
    }, tickMs);

    await Array.fromAsync(
      runBatch([file], {
        env: { TMPDIR: temporary },
        seed: '1',
        match: title && [title],
        isQuiet: true,
        signal: failed.signal,
        onTest(_file, test) {
          lastResult = ownSeconds();
          if (test.outcome === 'passed') passed.push(test.title);
          if (test.outcome === 'failed') failed.abort(test.title);
        },
      }),
    );
    // A test that was killed may leave a mount, which ends with the sandbox.
    await rm(temporary, { recursive: true }).catch(() => {});
    const reached = new Set(readFileSync(join(scratch, 'reached'), 'utf8').split('\n').filter(Boolean));
    return { failure: failed.signal.reason, passed, reached: [...reached], gapSeconds };
  };
