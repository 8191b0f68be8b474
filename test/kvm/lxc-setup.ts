/** Debian 13's root file system for a container, with systemd and cloud-init as their packages configure them. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { cache } from '../../cli/guest/cache.ts';
import { bootstrapDebian } from '../debian-root.ts';

const options = [
  '--variant=minbase',
  '--format=tar',
  '--include=systemd-sysv,systemd-resolved,dbus,cloud-init,openssh-server,sudo,iproute2,netbase',
  '--customize-hook=chroot "$1" systemctl -q enable systemd-networkd',
  '--customize-hook=rm -f "$1"/etc/ssh/ssh_host_* "$1"/etc/hostname',
];
const recipe = createHash('sha256').update(options.join()).digest('hex').slice(0, 16);
export const debianRoot = join(cache, `${recipe}-debian.tar`);

export const install = async (): Promise<void> => {
  if (existsSync(debianRoot)) return;
  console.error("Installing Debian 13 as a container's root, which takes a few minutes");
  await bootstrapDebian('trixie', `${debianRoot}.new`, options, console.error);
  await rename(`${debianRoot}.new`, debianRoot);
};
