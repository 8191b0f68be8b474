import { requireNativeLibraries } from '../host-system.ts';
import { installPackages, systemPackages } from '../system-packages.ts';

/** Installs the programs that servers and networks need, or names them if it cannot. Throws if no agent can run here. */
export const ensureSystemPrograms = (say: (line: string) => void): void => {
  const missing = installPackages(systemPackages.runtime, say);
  requireNativeLibraries();
  if (missing.length > 0)
    say(
      `Missing: ${missing.join(', ')}. Objects and images work without them, but servers may not. On Debian, run: sudo apt-get install ${missing.join(' ')}`,
    );
};
