/** The `shoal` command: noun verb. Errors are one line on standard error; the exit status tells their kind. */
import { CommanderError } from 'commander';
import { asShoalError, errorTable } from '../proto/error.ts';
import { program } from './program.ts';

try {
  await program.parseAsync();
} catch (thrown) {
  // Commander has printed its own refusals and help already.
  if (thrown instanceof CommanderError)
    process.exitCode = thrown.exitCode === 0 ? 0 : errorTable.BAD_REQUEST.exit;
  else {
    const error = asShoalError(thrown);
    const cause = error.code === 'INTERNAL' && error.cause instanceof Error ? `: ${error.cause.message}` : '';
    process.stderr.write(`shoal: ${error.message}${cause}\n`);
    if (process.env.SHOAL_DEBUG)
      process.stderr.write(`${error.stack}\n${error.cause instanceof Error ? error.cause.stack : ''}\n`);
    process.exitCode = errorTable[error.code].exit;
  }
}
