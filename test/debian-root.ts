/** Installs Debian into a folder, from the mirror that this machine uses. Needs root. */

import { run } from '../cli/guest/run.ts';
import { installPackages } from '../cli/system-packages.ts';

const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';

const mirror = async (): Promise<string> => {
  const known = await run('apt-get', ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian']);
  return known.split('\n')[0] || 'http://deb.debian.org/debian';
};

/** `release` is a code name, and need not be this machine's. `options` go to mmdebstrap. */
export const bootstrapDebian = async (
  release: string,
  tree: string,
  options: readonly string[],
  tell: (line: string) => void,
): Promise<void> => {
  const missing = installPackages({ mmdebstrap: 'mmdebstrap', 'debian-archive-keyring': keyring }, tell);
  if (missing.length > 0) throw new Error(`Cannot install Debian without ${missing.join(' and ')}`);
  await run('unshare', [
    // An interrupted build must leave no mounts in the folder.
    '--mount',
    'mmdebstrap',
    '--mode=root',
    '--dpkgopt=force-unsafe-io',
    ...['man', 'doc', 'locale'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
    ...options,
    release,
    tree,
    `deb [signed-by=${keyring}] ${await mirror()} ${release} main`,
  ]);
};
