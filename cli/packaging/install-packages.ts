/** Run by install.sh: installs the system packages that a host needs, or names those that it cannot install. Fails if no agent can run here. */
import { requireNativeLibraries, supportedSystems, thisSystem } from '../host-system.ts';
import { installPackages, systemPackages } from '../system-packages.ts';

const missing = installPackages(systemPackages.runtime, console.error);
try {
  requireNativeLibraries();
} catch (error) {
  console.error(`install.sh: ${(error as Error).message}`);
  process.exit(1);
}
const { name, isSupported } = thisSystem();
if (!isSupported) console.error(`${name} is not supported. Hosts must run ${supportedSystems}.`);
if (missing.length > 0) console.error(`To run servers on this host, also install: ${missing.join(' ')}`);
