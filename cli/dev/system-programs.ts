import { installPackages, systemPackages } from '../system-packages.ts';

/** Installs the programs that servers and networks need, or names them if it cannot. */
export const ensureSystemPrograms = (say: (line: string) => void): void => {
  const missing = installPackages(systemPackages.runtime, say);
  if (missing.length > 0)
    say(
      `Missing: ${missing.join(', ')}. Objects and images work without them, but servers may not. On Debian or Ubuntu, run: sudo apt-get install ${missing.join(' ')}`,
    );
};
