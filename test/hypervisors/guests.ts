/** The test guest in the forms that the other drivers boot. They differ from QEMU's in their console and their disks. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { cache } from '../../cli/guest/cache.ts';
import { buildDisk } from '../../cli/guest/disk.ts';
import { copyModules, guestKernel } from '../../cli/guest/kernel.ts';
import { unpacked } from '../../cli/guest/packages.ts';
import { run } from '../../cli/guest/run.ts';
import { buildInitrd, buildRoot, packRoot } from '../../cli/guest/tree.ts';
import { guestImage } from '../guest/guest.ts';

const replaceIn = async (path, from, to) => {
  const text = await readFile(path, 'utf8');
  if (!text.includes(from)) throw new Error(`Cannot adapt the guest: ${basename(path)} lacks ${from}`);
  await writeFile(path, text.replaceAll(from, to));
};

const builders = {
  /** A container gets /proc, /dev/pts and its config drive mounted, and cannot write to /proc/sys. */
  async lxc(root, _work, image) {
    await replaceIn(`${root}/etc/rc`, 'mount -t devpts devpts /dev/pts; ', '');
    await replaceIn(`${root}/etc/rc`, 'mount -t proc proc /proc', '');
    await replaceIn(`${root}/etc/rc`, 'echo "$name" > /proc/sys/kernel/hostname', 'hostname "$name"');
    await replaceIn(
      `${root}/etc/cloud`,
      'print host > "/proc/sys/kernel/hostname"',
      'system("hostname " host)',
    );
    await replaceIn(`${root}/etc/cloud`, '  drive=\n', '  drive=/config-drive\n');
    await replaceIn(`${root}/etc/cloud`, 'mount -o ro', 'mount --bind');
    // getty flushes its terminal. On a pty that discards the lines that LXC has not been given yet.
    await replaceIn(`${root}/etc/inittab`, '/sbin/getty -L -n -l /bin/sh 115200 console vt100', '-/bin/sh');
    await rm(`${root}/lib/modules`, { recursive: true });
    const script = `cd "$0" && chown -R 0:0 . && chown -R 1000:1000 home/cloud && chmod 4755 usr/sbin/as-root &&
      chmod 700 root root/.ssh home/cloud home/cloud/.ssh && mknod dev/null c 1 3 && tar -czf "$1" .`;
    await run('fakeroot', ['sh', '-c', script, root, image]);
  },
  /** A file system without a partition table. */
  async uml(root, _work, image) {
    await replaceIn(`${root}/etc/cloud`, '/dev/sr0', '/dev/ubdb');
    await replaceIn(
      `${root}/etc/rc`,
      'mount -t proc proc /proc',
      'mount -t proc proc /proc; mount -t sysfs sys /sys',
    );
    await run('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', await packRoot(root), image]);
  },
  async xen(root, work, image, kernel) {
    await replaceIn(`${root}/etc/cloud`, '/dev/sr0', '/dev/xvdb');
    // Each module takes a second to load in a nested guest.
    await writeFile(`${root}/etc/modules`, 'cdrom isofs\n');
    const initrd = join(work, 'initrd');
    await buildInitrd(kernel, initrd, join(work, 'unused.gz'));
    for (const name of await readdir(`${initrd}/modules`)) await rm(`${initrd}/modules/${name}`);
    await copyModules(
      kernel,
      'xen_blkfront xen_netfront',
      (name, order) => `${initrd}/modules/${order + 10}-${name}.ko`,
    );
    await run('sh', ['-c', 'find . | cpio -o -H newc -R 0:0 --quiet > "$0"', `${root}/boot/initrd`], {
      cwd: initrd,
    });
    await copyFile(kernel.image, `${root}/boot/vmlinuz`);
    await mkdir(`${root}/boot/grub`);
    const menu = 'linux /boot/vmlinuz console=hvc0 quiet\ninitrd /boot/initrd\nboot\n';
    await writeFile(`${root}/boot/grub/grub.cfg`, menu);
    await buildDisk(await packRoot(root), work, image);
  },
  /** QEMU's guest, with the drivers for the disks, NICs and shutdown requests of real ESX, Hyper-V and XenServer hosts. */
  async remote(root, work, image, kernel) {
    await replaceIn(`${root}/etc/cloud`, '/dev/sr0', '/dev/sr0 /dev/xvdb');
    const initrd = join(work, 'initrd');
    await buildInitrd(kernel, initrd, join(work, 'unused.gz'));
    const modules = 'vmw_pvscsi vmxnet3 hv_storvsc hv_netvsc hv_utils xen_blkfront xen_netfront';
    await copyModules(kernel, modules, (name, order) => `${initrd}/modules/${order + 50}-${name}.ko`);
    await run(
      'sh',
      ['-c', 'find . | cpio -o -H newc -R 0:0 --quiet | gzip > "$0"', `${root}/boot/initrd.gz`],
      { cwd: initrd },
    );
    await copyFile(kernel.image, `${root}/boot/vmlinuz`);
    await buildDisk(await packRoot(root), work, image);
  },
};

const consoles = { lxc: 'console', uml: 'tty0', xen: 'hvc0', remote: 'ttyS0' };

/** The image's path. Builds it when the cache has none of this recipe. */
export const guestFor = async (driver: keyof typeof builders): Promise<string> => {
  const hash = createHash('sha256')
    .update(await guestImage())
    .update(await readFile(import.meta.filename));
  const image = join(
    cache,
    `${hash.digest('hex').slice(0, 16)}-${driver}.${driver === 'lxc' ? 'tar.gz' : 'qcow2'}`,
  );
  if (existsSync(image)) return image;
  const work = await mkdtemp(join(cache, 'work-'));
  try {
    const [packages, root] = [join(cache, 'packages'), join(work, 'root')];
    const kernel = await guestKernel();
    await buildRoot(kernel, await unpacked(packages, 'busybox'), root);
    await replaceIn(`${root}/etc/inittab`, 'ttyS0', consoles[driver]);
    await builders[driver](root, work, join(work, 'image'), kernel);
    await rename(join(work, 'image'), image);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
  return image;
};
