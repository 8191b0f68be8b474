/** The `shoal` command: noun verb. Errors are one line on standard error; the exit status tells their kind. */

import { CommanderError } from 'commander';
import { asShoalError, type ErrorCode, errorTable, ShoalError } from '../proto/error.ts';
import { checkErrorStatus } from './command/health.ts';
import { say } from './output.ts';
import { program } from './program.ts';

const exitStatusOf = (code: ErrorCode): number => checkErrorStatus(process.argv) ?? errorTable[code].exit;

// A reader that has seen enough, such as `head`, is no error.
for (const stream of [process.stdout, process.stderr])
  stream.on('error', (error: NodeJS.ErrnoException) => {
    // The work goes on without its output. To end here would report half of it as a success.
    if (stream === process.stderr || error.code === 'EPIPE') return;
    process.stderr.write(`shoal: Cannot write the output: ${error.message}\n`);
    process.exit(exitStatusOf('INTERNAL'));
  });

const fileFaults: Readonly<Record<string, readonly [ErrorCode, string]>> = {
  ENOENT: ['NOT_FOUND', 'there is no such file or folder'],
  EEXIST: ['CONFLICT', 'it exists already'],
  EISDIR: ['BAD_REQUEST', 'it is a folder'],
  ENOTDIR: ['BAD_REQUEST', 'a part of its path is not a folder'],
  ENAMETOOLONG: ['BAD_REQUEST', 'the name is too long'],
  ENOSPC: ['DISK_FULL', 'the disk is full'],
  EPIPE: ['INTERNAL', 'its reader has gone'],
};

/** A file that the user cannot use is not a bug of shoal. */
const explain = (thrown: unknown): ShoalError => {
  const error = asShoalError(thrown);
  const { code = '', path } = (error.cause ?? {}) as NodeJS.ErrnoException;
  const fault = error.code === 'INTERNAL' && fileFaults[code];
  if (fault)
    return new ShoalError(fault[0], `Cannot use ${path ?? 'the file'}: ${fault[1]}`, { cause: error.cause });
  if (path === undefined || (code !== 'EACCES' && code !== 'EPERM') || error.code === 'FORBIDDEN')
    return error;
  const advice = 'Run the command with sudo, or use a path that you may access';
  return new ShoalError('FORBIDDEN', `Cannot use ${path}: permission denied. ${advice}`, {
    cause: error.cause,
  });
};

try {
  await program.parseAsync();
} catch (thrown) {
  // Commander has printed its own refusals and help already.
  if (thrown instanceof CommanderError)
    process.exitCode = thrown.exitCode === 0 ? 0 : exitStatusOf('BAD_REQUEST');
  else {
    const error = explain(thrown);
    const cause = error.code === 'INTERNAL' && error.cause instanceof Error ? `: ${error.cause.message}` : '';
    say(`shoal: ${error.message}${cause}`);
    if (process.env.SHOAL_DEBUG)
      process.stderr.write(`${error.stack}\n${error.cause instanceof Error ? error.cause.stack : ''}\n`);
    process.exitCode = exitStatusOf(error.code);
  }
}
