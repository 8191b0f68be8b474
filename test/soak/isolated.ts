/** The soak inside its namespaces. It keeps the report up to date, and cleans up however the run ends. */
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openRig } from '../chaos/rig.ts';
import { renderReport } from './report.ts';
import { newResult, verdictOf } from './result.ts';
import { runSoak } from './soak.ts';

const options = JSON.parse(process.argv[2]);
const say = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
// Ctrl-C also ends a `tee` that reads the output.
process.stdout.on('error', () => {});
const stop = new AbortController();
process.stdin.resume().once('end', () => {
  say('Interrupted: cleaning up');
  stop.abort();
});

// /tmp may be in memory.
const directory = mkdtempSync(join(process.env.TMPDIR ?? '/var/tmp', 'shoal-soak-'));
const result = newResult(options);
const save = (): void => writeFileSync(options.report, renderReport(result));
say(`Starting five hosts with seed ${options.seed}. The report is kept up to date in ${options.report}`);
try {
  await using cleanup = new AsyncDisposableStack();
  const rig = await openRig(cleanup, directory, {
    hosts: 5,
    zones: ['a', 'b', 'b', 'c', 'c'],
    seed: options.seed,
    fileSystems: ['ext4', 'xfs'],
    hasClocks: true,
    hasProvider: true,
    signal: stop.signal,
    say,
  });
  result.violations = rig.violations;
  await runSoak(rig, result, save);
} catch (error) {
  if (!stop.signal.aborted) {
    console.error(error);
    result.violations.push({
      about: 'the run stopped',
      what: error.message,
      atMs: result.samples.at(-1)?.atMs ?? 0,
    });
  }
}
result.state = stop.signal.aborted ? 'interrupted' : 'ended';
save();

const { status, text } = verdictOf(result);
const spare = status === 1 ? globSync(join(directory, '{*.img,backups}')) : [directory];
for (const path of spare) rmSync(path, { recursive: true, force: true });
if (status === 1) say(`The agents' logs, the history and the samples stay in ${directory}`);
say(`${text}. Report: ${options.report}`);
process.exit(status);
