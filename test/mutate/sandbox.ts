/**
 * Mutated code may delete any file or signal any process. So it runs under bubblewrap, with a read-only file system and
 * its own process ids. The mutated sources are mounted over the real ones, which reaches every thread and child process.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cacheFolder } from './cache.ts';
import { type Mutant, withSwitches } from './mutants.ts';

export interface Plan {
  readonly mutants: readonly Mutant[];
  /** In the order in which they are tried. */
  readonly testFiles: readonly string[];
  /** Names the state of the source tree. */
  readonly tree: string;
}

/** Resolves with the exit status of `run-plan.ts`. */
export const runInSandbox = async (plan: Plan): Promise<number> => {
  using folder = mkdtempDisposableSync('/var/tmp/mutate-');
  const scratch = folder.path;
  writeFileSync(join(scratch, 'plan.json'), JSON.stringify(plan));
  const options = [
    ['--unshare-pid', '--die-with-parent', '--new-session'],
    ['--ro-bind', '/', '/'],
    ['--dev', '/dev'],
    ['--proc', '/proc'],
    ['--tmpfs', '/run'],
    ['--bind', scratch, scratch],
    ['--bind', cacheFolder, cacheFolder],
    ['--setenv', 'XDG_CACHE_HOME', cacheFolder],
    ['--setenv', 'NODE_COMPILE_CACHE', join(cacheFolder, 'node')],
  ];
  for (const [file, mutants] of Map.groupBy(plan.mutants, ({ file }) => file)) {
    const mutated = join(scratch, encodeURIComponent(file));
    writeFileSync(mutated, await withSwitches(file, mutants, scratch));
    options.push(['--ro-bind', mutated, resolve(file)]);
  }
  const command = [process.execPath, join(import.meta.dirname, 'run-plan.ts'), scratch];
  const sandbox = spawn('bwrap', [...options.flat(), ...command], { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => sandbox.kill());
  const [status] = await once(sandbox, 'close');
  return status ?? 1;
};
