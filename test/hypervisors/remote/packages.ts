/** The Debian packages behind the stand-ins for remote hosts, which `npm test` does not install. */
import list from '../../../cli/system-packages.json' with { type: 'json' };
import { installPackages } from '../../../cli/system-packages.ts';

export const requirePackages = (...names: (keyof typeof list.hypervisors)[]): void => {
  const packages = Object.fromEntries(names.map((name) => [name, list.hypervisors[name]]));
  const missing = installPackages(packages, console.error);
  if (missing.length > 0) throw new Error(`Install ${missing.join(' ')} first (apt-get install, as root)`);
};
