/** Runs the commands of a guide as its reader would. */
import { run, shoalBin } from './cloud.ts';

/** A function that runs a script in which `shoal` is this checkout's. It resolves with the output, and rejects if a command fails. */
export const openShell = (env, directory) => async (commands) => {
  const script = `shoal() { "${process.execPath}" "${shoalBin}" "$@"; }\nexec </dev/null\n${commands}`;
  const { status, out, err } = await run('bash', ['-ec', script], env, directory);
  if (status !== 0) throw new Error(`${commands}\nended with ${status}: ${out.slice(-4000)}${err}`);
  return out.trim();
};
