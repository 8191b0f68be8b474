/** The guest's two file trees: the initial RAM disk that finds the root, and the root itself. */
import { existsSync } from 'node:fs';
import { chmod, copyFile, cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { mke2fs } from './disk.ts';
import { copyModules, type Kernel } from './kernel.ts';
import { run } from './run.ts';

/** What a boot disk needs on virtio, SCSI and IDE. */
const bootModules = 'virtio_pci virtio_blk sd_mod virtio_scsi ata_piix';
/** Network, randomness, the config drive's CD, the power button. */
const lateModules =
  'virtio_net virtio_rng virtio_balloon virtio_console sr_mod isofs vfat nls_cp437 nls_iso8859-1 button evdev';

/** Taken from the build host, where busybox has no such program or lacks options that Tempest uses. */
const hostPrograms = [
  '/usr/sbin/dropbear',
  '/usr/bin/dropbearkey',
  '/usr/bin/dbclient',
  '/usr/bin/curl',
  '/usr/bin/scp',
  '/sbin/blkid',
  '/bin/lsblk',
  '/sbin/mke2fs',
  '/usr/bin/chattr',
];

const files = join(import.meta.dirname, 'files');

const place = async (name: string, target: string): Promise<void> => {
  await mkdir(dirname(target), { recursive: true });
  // It may be a link to busybox.
  await rm(target, { force: true });
  await copyFile(resolve(files, name), target);
  await chmod(target, 0o755);
};

/** Debian's static busybox will do here: its crashes are in name look-ups only. */
export const buildInitrd = async (kernel: Kernel, tree: string, out: string): Promise<void> => {
  for (const folder of ['bin', 'dev', 'proc', 'sys', 'root', 'modules'])
    await mkdir(join(tree, folder), { recursive: true });
  await copyFile('/bin/busybox', join(tree, 'bin/busybox'));
  await chmod(join(tree, 'bin/busybox'), 0o755);
  await copyModules(kernel, bootModules, (name, order) => join(tree, 'modules', `${order + 10}-${name}.ko`));
  await place('initrd-init', join(tree, 'init'));
  await run('sh', ['-c', 'find . | LC_ALL=C sort | cpio -o -H newc -R 0:0 --quiet | gzip -6n > "$0"', out], {
    cwd: tree,
  });
};

const copyLibraries = async (programs: readonly string[], tree: string): Promise<void> => {
  const listed = await run('ldd', programs);
  const lost = /(\S+) => not found/.exec(listed)?.[1];
  if (lost) throw new Error(`Cannot build the guest: this machine lacks the library ${lost}`);
  const paths = new Set([...listed.matchAll(/=> (\/\S+)/g)].map(([, path]) => path ?? ''));
  for (const path of paths)
    await cp(path, join(tree, 'lib/x86_64-linux-gnu', basename(path)), { dereference: true });
  await mkdir(join(tree, 'lib64'), { recursive: true });
  await cp('/lib64/ld-linux-x86-64.so.2', join(tree, 'lib64/ld-linux-x86-64.so.2'), { dereference: true });
};

/** `busybox`: the unpacked dynamic one, which conflicts with the static package and so is not installed. */
export const buildRoot = async (kernel: Kernel, busybox: string, tree: string): Promise<void> => {
  const folders =
    'bin sbin dev proc sys run tmp mnt boot etc/dropbear root/.ssh home/cloud/.ssh var/log var/lib/cloud usr/bin usr/sbin lib64 lib/x86_64-linux-gnu';
  for (const folder of [...folders.split(' '), `lib/modules/${kernel.version}`])
    await mkdir(join(tree, folder), { recursive: true });
  const program = ['usr/bin/busybox', 'bin/busybox'].map((path) => join(busybox, path)).find(existsSync);
  if (!program) throw new Error(`Cannot find busybox in ${busybox}`);
  await cp(program, join(tree, 'bin/busybox'));
  const applets = (await run(program, ['--list'])).split('\n').filter((name) => name && name !== 'busybox');
  for (const name of applets) await symlink('busybox', join(tree, 'bin', name));
  for (const name of 'init getty reboot poweroff halt udhcpc ip'.split(' '))
    await symlink('../bin/busybox', join(tree, 'sbin', name));
  for (const path of hostPrograms) await place(path, join(tree, 'bin', basename(path)));
  await cp('/usr/bin/setpriv', join(tree, 'usr/sbin/as-root'));
  await copyLibraries([...hostPrograms, '/usr/bin/setpriv', program], tree);
  for (const name of ['sudo', 'nc', 'ping', 'chpasswd', 'screen']) await place(name, join(tree, 'bin', name));
  await place('ping', join(tree, 'bin/ping6'));
  await place('dhclient', join(tree, 'sbin/dhclient'));
  await symlink('../run', join(tree, 'var/run'));
  const modules = await copyModules(kernel, lateModules, (name) =>
    join(tree, 'lib/modules', kernel.version, `${name}.ko`),
  );
  for (const name of ['rc', 'cloud', 'udhcpc', 'inittab', 'guest-agent', 'record-tools'])
    await place(name, join(tree, 'etc', name));
  await place('power-button', join(tree, 'etc/acpi/PWRF/00000080'));
  const texts = {
    passwd: 'root:x:0:0:root:/root:/bin/sh\ncloud:x:1000:1000:cloud:/home/cloud:/bin/sh\n',
    shadow: 'root:*:1::::::\ncloud:*:1::::::\n',
    group: 'root:x:0:\ncloud:x:1000:\n',
    hostname: 'shoal\n',
    'resolv.conf': '',
    'nsswitch.conf': 'passwd: files\nhosts: files dns\n',
    hosts: '127.0.0.1 localhost\n',
    modules: `${modules.join(' ')}\n`,
  };
  for (const [name, text] of Object.entries(texts)) await writeFile(join(tree, 'etc', name), text);
  await chmod(join(tree, 'etc/shadow'), 0o600);
};

/** `agent`: the unpacked qemu-guest-agent. Its libraries are those that the build host has for qemu-img. */
export const addGuestAgent = async (agent: string, tree: string): Promise<void> => {
  const program = join(agent, 'usr/sbin/qemu-ga');
  await place(program, join(tree, 'bin/qemu-ga'));
  await copyLibraries([program], tree);
};

/** Turns the root tree into a file system image, about two thirds full, and gives its path. */
export const packRoot = async (tree: string): Promise<string> => {
  // fakeroot only pretends the owners, so mke2fs must run inside it to see them.
  const script = `cd "$0" && chown -R 0:0 . && chown -R 1000:1000 home/cloud && chmod 4755 usr/sbin/as-root &&
    chmod 700 root root/.ssh home/cloud home/cloud/.ssh && ${mke2fs} -d . "$0.ext4" 63M`;
  await run('fakeroot', ['sh', '-c', script, tree]);
  return `${tree}.ext4`;
};
