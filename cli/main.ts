/** The `shoal` command: noun verb. Errors are one line on standard error; the exit status tells their kind. */
import { CommanderError } from 'commander';
import { asShoalError, errorTable, ShoalError } from '../proto/error.ts';
import { program } from './program.ts';

// A reader that has seen enough, such as `head`, is no error.
for (const stream of [process.stdout, process.stderr])
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit();
    if (stream === process.stdout) process.stderr.write(`shoal: Cannot write the output: ${error.message}\n`);
    process.exit(errorTable.INTERNAL.exit);
  });

/** A file that the user may not use is not a bug of shoal. */
const explain = (thrown: unknown): ShoalError => {
  const error = asShoalError(thrown);
  const { code, path } = (error.cause ?? {}) as NodeJS.ErrnoException;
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
    process.exitCode = thrown.exitCode === 0 ? 0 : errorTable.BAD_REQUEST.exit;
  else {
    const error = explain(thrown);
    const cause = error.code === 'INTERNAL' && error.cause instanceof Error ? `: ${error.cause.message}` : '';
    process.stderr.write(`shoal: ${error.message}${cause}\n`);
    if (process.env.SHOAL_DEBUG)
      process.stderr.write(`${error.stack}\n${error.cause instanceof Error ? error.cause.stack : ''}\n`);
    process.exitCode = errorTable[error.code].exit;
  }
}
