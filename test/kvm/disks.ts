/**
 * `node disks.ts OUT`: prepares the nested machine's three disks, and links them into the folder OUT with the kernel.
 * Debian's root and node_modules are cached. The source tree is copied for each run. The caller holds the cache's lock.
 */
import { createHash } from 'node:crypto';
import { existsSync, globSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { link, mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../cli/guest/run.ts';
import { bundleLibraries } from '../../cli/packaging/bundle-libraries.ts';
import { systemPackages } from '../../cli/system-packages.ts';
import { bootstrapDebian } from '../debian-root.ts';
import { nestedCache, nestedTree } from './machine.ts';

/** A package that is added here is installed into the cached root at the next run. */
const packages = [
  ...Object.keys(systemPackages.runtime),
  ...['linux-image-amd64', 'tiny-initramfs', 'busybox-static', 'systemd-sysv', 'udev', 'dbus'],
  ...['apparmor', 'lxc', 'uidmap', 'swtpm', 'swtpm-tools'],
  ...['curl', 'iputils-ping', 'isc-dhcp-client', 'procps', 'socat', 'tcpdump', 'xz-utils', 'zstd'],
  ...['clevis', 'tang-common', 'cryptsetup-initramfs', 'initramfs-tools-core', 'systemd-cryptsetup'],
];

const root = join(nestedCache, 'root');
const tell = (line: string): void => console.error(`Nested machine: ${line}`);
/** With its own mounts, which end with it. */
const sh = (script: string, ...args: string[]) => run('unshare', ['--mount', 'sh', '-ec', script, ...args]);

/** The file that `build` has made from `recipe`. It replaces those of other recipes. */
const cached = async (name: string, recipe: string | Buffer, build: (file: string) => Promise<unknown>) => {
  const file = join(nestedCache, `${name}-${createHash('sha256').update(recipe).digest('hex').slice(0, 16)}`);
  if (existsSync(file)) return file;
  tell(`building ${name}`);
  for (const old of globSync(join(nestedCache, `${name}-*`))) await rm(old);
  await build(`${file}.new`);
  await rename(`${file}.new`, file);
  return file;
};

const mke2fs = 'mke2fs -q -t ext4 -O ^has_journal,^metadata_csum';

const installRoot = async () => {
  if (!existsSync(root)) {
    tell('installing Debian 13, which takes a few minutes');
    await rm(`${root}.new`, { recursive: true, force: true });
    await bootstrapDebian('trixie', `${root}.new`, ['--variant=apt', `--include=${packages}`], tell);
    await rename(`${root}.new`, root);
  }
  const installed = (await run('chroot', [root, 'dpkg', '--get-selections'])).match(
    /^[^:\s]+(?=.*\sinstall$)/gm,
  );
  const missing = packages.filter((name) => !installed.includes(name));
  if (missing.length === 0) return;
  tell(`installing ${missing.join(' ')}`);
  await sh(
    `mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"
    for file in /etc/hosts /etc/resolv.conf; do mount --bind $file "$0$file" || cp $file "$0$file"; done
    printf '#!/bin/sh\\nexit 101\\n' >"$0/run/no-daemons"; install "$0/run/no-daemons" "$0/usr/sbin/policy-rc.d"
    chroot "$0" sh -ec 'apt-get -qq update; apt-get -qq install --no-install-recommends "$@"; apt-get clean' sh "$@"`,
    root,
    ...missing,
  );
};

/** Only what mounts the root. The rest of the start is `init`, on the tree's disk. */
const initrdScript = `mount -t tmpfs tmpfs /tmp; cd /tmp; mkdir bin dev modules root; cp /bin/busybox bin
  modprobe -S "$0" -a --show-depends virtio_pci virtio_blk ext4 | awk '/^insmod/ && !seen[$2]++ { print $2, NR + 10 }' |
    while read -r module order; do xz -dc "$module" >"modules/$order"; done
  printf '%s\\n' '#!/bin/busybox sh' 'for module in /modules/*; do busybox insmod $module 2>/dev/null; done' \\
    'busybox mount -t devtmpfs dev /dev; busybox mount -t ext4 -o noatime /dev/vda /root' \\
    'busybox mount -t ext4 -o noatime /dev/vdb /root/srv; busybox mount --move /dev /root/dev' \\
    'exec busybox switch_root /root /bin/bash ${nestedTree}/test/kvm/init' >init
  chmod +x init; find . | busybox cpio -o -H newc`;

/** Loading sources takes minutes under emulation. This fills the cache of cli/erased.js, and bundles the libraries. */
const compile = async (tree: string) => {
  process.env.XDG_CACHE_HOME = nestedCache;
  const { erasedSource } = await import('../../cli/kept.js');
  const modules: string[] = [];
  for (const file of globSync('{agent,cli,proto,test}/**/*.ts', { cwd: tree, exclude: ['**/*.d.ts'] })) {
    const source = readFileSync(join(tree, file), 'utf8');
    const text = erasedSource(`file://${nestedTree}/${file}`, source);
    if (!file.startsWith('test/')) modules.push(text);
  }
  bundleLibraries(modules, join(tree, 'dist/vendor'));
};

const buildTreeDisk = async (out: string) => {
  const [stage, tree] = [join(out, 'srv'), join(out, nestedTree)];
  await mkdir(join(tree, 'node_modules'), { recursive: true });
  await sh('cp -R agent cli proto test docs package.json README.md install.sh "$0"', tree);
  await compile(tree);
  await sh(
    `mkdir -p "$0/cache/shoal"; mount --bind "$1/shoal" "$0/cache/shoal"; ${mke2fs} -d "$0" "$0.raw" 8G`,
    stage,
    nestedCache,
  );
  await rm(stage, { recursive: true });
};

const out = process.argv[2];
await installRoot();
const [version] = readdirSync(join(root, 'usr/lib/modules'));
const files = {
  kernel: await cached('kernel', version, (file) => run('cp', [`${root}/boot/vmlinuz-${version}`, file])),
  initrd: await cached('initrd', version + initrdScript, (file) =>
    sh('chroot "$0" sh -ec "$1" "$2" >"$3"', root, initrdScript, version, file),
  ),
  'root.raw': await cached('system', readFileSync(join(root, 'var/lib/dpkg/status')), (file) =>
    sh(`${mke2fs} -N 300000 -d "$0" "$1" 40G`, root, file),
  ),
  'modules.raw': await cached('modules', readFileSync('node_modules/.package-lock.json'), (file) =>
    sh(
      `mkdir -p "$0/.cache"; mount -t tmpfs tmpfs "$0/.cache"; ${mke2fs} -d "$0" "$1" 4G`,
      realpathSync('node_modules'),
      file,
    ),
  ),
};
// With links, a run keeps its files when another run replaces them in the cache.
for (const [name, file] of Object.entries(files)) await link(file, join(out, name));
await buildTreeDisk(out);
