/** Run by install.sh: installs the system packages that a host needs, or names those that it cannot install. */
import { installPackages, systemPackages } from '../system-packages.ts';

const missing = installPackages(systemPackages.runtime, console.error);
if (missing.length > 0) console.error(`To run servers on this host, also install: ${missing.join(' ')}`);
