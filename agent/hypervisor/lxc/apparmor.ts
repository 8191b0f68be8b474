/**
 * Where the kernel has AppArmor on, LXC generates and loads a profile for each container. LXC's default profile is no
 * use: a host need not have loaded it, all containers share it, and it denies the mounts of systemd's sandboxes.
 */
import { readFile, rmdir, writeFile } from 'node:fs/promises';
import { unlessAbsent } from '../../base/absent.ts';
import type { Machine } from '../local/backend.ts';
import { mountPoint } from './root-disk.ts';

const policyFolder = '/sys/kernel/security/apparmor';

/** The same test as LXC's own. */
export const hasAppArmor = async (): Promise<boolean> =>
  (await readFile('/sys/module/apparmor/parameters/enabled', 'utf8').catch(unlessAbsent))?.startsWith('Y') ??
  false;

/**
 * A mount reaches no further than the container's user namespace lets it. `allow_nesting` would allow mounts too, but
 * also signals and ptrace across profiles, and would add unmasked copies of /proc and /sys.
 */
export const appArmorLines: readonly string[] = ['apparmor.profile = generated', 'apparmor.raw = mount,'];

/** For the supervisor. LXC never removes a compiled profile from its cache, so that gets a file system of its own. */
export const appArmorScript = `
mkdir -p /var/cache/lxc
mount -n -t tmpfs -o mode=700,size=16m shoal /var/cache/lxc
ln -s "$(type -P apparmor_parser)" ${mountPoint}/bin/`;

/** LXC unloads the profile itself unless `lxc-start` is killed. */
export const unloadProfile = async ({ id }: Machine): Promise<void> => {
  const name = `lxc-${id}_<${mountPoint}>`;
  await rmdir(`${policyFolder}/policy/namespaces/${name.replaceAll('/', '-')}`).catch(() => undefined);
  await writeFile(`${policyFolder}/.remove`, name, { flag: 'r+' }).catch(() => undefined);
};
