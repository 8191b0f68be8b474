/** A full Debian 12 guest with systemd, cloud-init and OpenSSH. Building it needs root and takes a few minutes. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { cachedImage } from '../../cli/guest/cache.ts';
import { buildDisk, mke2fs } from '../../cli/guest/disk.ts';
import { run } from '../../cli/guest/run.ts';
import { installPackages } from '../../cli/system-packages.ts';

const packages = [
  'linux-image-cloud-amd64,initramfs-tools,systemd-sysv,systemd-resolved,udev,dbus,e2fsprogs',
  'cloud-init,cloud-guest-utils,openssh-server,sudo,iproute2,netbase,iputils-ping,curl,ca-certificates',
];

export const debianImage = (tell: (line: string) => void = () => undefined): Promise<string> =>
  cachedImage([import.meta.dirname], tell, async (work, image) => {
    if (process.getuid?.() !== 0) throw new Error('Cannot build the Debian guest: run this as root');
    installPackages({ mmdebstrap: 'mmdebstrap' }, tell);
    tell('installing Debian 12, which takes a few minutes');
    const [tree, root] = [join(work, 'root'), join(work, 'root.ext4')];
    await run(
      'unshare',
      [
        // An interrupted build must leave no mounts in the scratch folder.
        '--mount',
        'mmdebstrap',
        '--variant=minbase',
        '--mode=root',
        `--include=${packages.join(',')}`,
        ...['man', 'doc', 'locale'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
        '--customize-hook=chroot "$1" sh -ec "$(cat files/debian-setup)"',
        'bookworm',
        tree,
        ...globSync(['/etc/apt/sources.list', '/etc/apt/sources.list.d/debian.sources']),
      ],
      { cwd: import.meta.dirname },
    );
    await run('sh', ['-c', `${mke2fs} -d "$0" "$1" 1000M`, tree, root]);
    await buildDisk(root, work, image);
  });
