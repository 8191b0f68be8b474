/** Runs a system program to its end. */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import { MiB } from '../../proto/units.ts';

export interface Finished {
  /** Null: it was ended by a signal, the time limit's too. */
  readonly status: number | null;
  readonly stdout: string;
  /** Trimmed. */
  readonly stderr: string;
}

/** Never throws for what the program did; its status tells. */
export const runProgram = (
  program: string,
  args: readonly string[],
  options: {
    readonly timeoutMs: number;
    readonly cwd?: string;
    readonly signal?: AbortSignal;
    /** Written to its standard input, which stays open. */
    readonly input?: string;
  },
): Promise<Finished> =>
  new Promise((resolve, reject) => {
    const { timeoutMs: timeout, input, ...rest } = options;
    const child = execFile(
      program,
      [...args],
      { ...rest, timeout, killSignal: 'SIGKILL', maxBuffer: MiB, env: { ...process.env, LC_ALL: 'C' } },
      (error, stdout, stderr) => {
        if (options.signal?.aborted) return reject(options.signal.reason);
        const status = error ? (typeof error.code === 'number' ? error.code : null) : 0;
        const spawnFailure =
          error && error.code !== undefined && typeof error.code !== 'number' ? error.message : '';
        resolve({ status, stdout, stderr: (stderr || spawnFailure).trim() });
      },
    );
    if (input) child.stdin?.on('error', () => undefined).write(input);
  });

/** Where PATH has it, or undefined. */
export const findProgram = async (
  name: string,
  folders = process.env.PATH ?? '',
): Promise<string | undefined> => {
  for (const folder of [...folders.split(delimiter), '/usr/bin', '/usr/local/bin', '/usr/sbin']) {
    const path = join(folder, name);
    if (
      folder &&
      (await access(path, constants.X_OK).then(
        () => true,
        () => false,
      ))
    )
      return path;
  }
  return undefined;
};

/** `packages` has the Debian package for each program or absolute path. Undefined if all are there. */
export const missingPrograms = async (
  packages: Readonly<Record<string, string>>,
): Promise<{ readonly refusal: string } | undefined> => {
  for (const [name, debianPackage] of Object.entries(packages))
    if (!(isAbsolute(name) ? existsSync(name) : await findProgram(name)))
      return { refusal: `${name} not found: install ${debianPackage}` };
  return undefined;
};
