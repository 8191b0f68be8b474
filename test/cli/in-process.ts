/** Runs `shoal` commands in the test's process, which is many times faster than starting one for each. */
import { program } from '../../cli/program.ts';

/** Splits at spaces, except inside single quotes. */
export const wordsOf = (line) => line.match(/'[^']*'|\S+/g).map((word) => word.replace(/^'|'$/g, ''));

/** Resolves with what the command printed, and rejects with its error, which then has `err`. Use one at a time. */
export const runInProcess = async (words) => {
  const printed = { out: '', err: '' };
  const streams = { out: process.stdout, err: process.stderr };
  for (const [name, stream] of Object.entries(streams))
    stream.write = (text) => {
      printed[name] += text;
      return true;
    };
  try {
    await program.parseAsync(words, { from: 'user' });
    return printed;
  } catch (error) {
    throw Object.assign(error, printed);
  } finally {
    for (const stream of Object.values(streams)) delete stream.write;
  }
};
