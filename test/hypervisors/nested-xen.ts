/**
 * Runs a command in the dom0 of a Xen that runs in QEMU. Xen's packages are unpacked and not installed, because
 * installing them would make Xen this machine's default at boot.
 */
import type { ChildProcess } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { activityOf } from '../../agent/disk/process/run-directory.ts';
import { cache } from '../../cli/guest/cache.ts';
import { copyModules, findKernel } from '../../cli/guest/kernel.ts';
import { unpacked } from '../../cli/guest/packages.ts';
import { run } from '../../cli/guest/run.ts';

const modules = `virtio_pci 9pnet_virtio 9p overlay loop bridge veth
  xen-evtchn xen-gntdev xen-gntalloc xen-privcmd xenfs xen-blkback xen-netback`;

const packages = join(cache, 'packages');
const dependencyOf = async (name, pattern) =>
  new RegExp(`Depends: (${pattern}\\S*)`).exec(await run('apt-cache', ['depends', name]))[1];

/** The packages of Xen, and those that it needs and this machine lacks, as one tree with a merged /usr. */
const xenTree = async () => {
  const tree = join(packages, 'xen-dom0');
  if (existsSync(tree)) return tree;
  const hypervisor = await dependencyOf('xen-system-amd64', 'xen-hypervisor-\\d');
  const wanted = [hypervisor, await dependencyOf('xen-system-amd64', 'xen-utils-\\d'), 'grub-xen-host'];
  const plan = await run('apt-get', ['--simulate', '--no-install-recommends', 'install', ...wanted]);
  const names = new Set([...wanted, ...Array.from(plan.matchAll(/^Inst (\S+)/gm), ([, name]) => name)]);
  const work = await mkdtemp(`${tree}.`);
  await run(
    'sh',
    ['-c', 'chmod 755 .; for name in bin sbin lib; do mkdir -p usr/$name; ln -s usr/$name .; done'],
    { cwd: work },
  );
  for (const name of names)
    await run('sh', [
      '-c',
      'tar -C "$0" -cf - . | tar -C "$1" --keep-directory-symlink -xf -',
      await unpacked(packages, name),
      work,
    ]);
  await rename(work, tree);
  return tree;
};

/** Under emulation, Xen would take many seconds to decompress the kernel. */
const decompressed = async (image) => {
  const file = `${image}.elf`;
  if (existsSync(file)) return file;
  const start = (await readFile(image)).indexOf('\xfd7zXZ\0', 0, 'latin1') + 1;
  await run('sh', [
    '-c',
    'tail -c "+$0" "$1" | xz -dc --single-stream > "$2.new" && mv "$2.new" "$2"',
    String(start),
    image,
    file,
  ]);
  return file;
};

const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`;

/** Prepares the files in `work`, and resolves with QEMU's command. The console is its standard output. */
export const inNestedXen = async (work: string, command: readonly string[]): Promise<string[]> => {
  const kernel = await findKernel(
    await unpacked(packages, await dependencyOf('linux-image-amd64', 'linux-image-\\d')),
  );
  const [xen, initrd] = [await xenTree(), join(work, 'initrd')];
  for (const folder of ['bin', 'dev', 'proc', 'modules', 'outer', 'xen', 'changes', 'root'])
    await mkdir(join(initrd, folder), { recursive: true });
  await copyFile('/bin/busybox', join(initrd, 'bin/busybox'));
  await copyFile(join(import.meta.dirname, 'dom0-init'), join(initrd, 'init'));
  await copyModules(kernel, modules, (name, order) => join(initrd, 'modules', `${order + 10}-${name}.ko`));
  const settings = `folder=${quoted(process.cwd())} cache=${quoted(join(cache, '../..'))}`;
  await writeFile(join(initrd, 'settings'), `${settings}\nset -- ${command.map(quoted).join(' ')}\n`);
  await run('sh', ['-c', 'find . | cpio -o -H newc -R 0:0 --quiet > ../initrd.cpio'], { cwd: initrd });
  await rm(initrd, { recursive: true });
  await run('sh', ['-c', 'gzip -dc "$0" > "$1"', globSync(`${xen}/boot/xen-*.gz`)[0], join(work, 'xen')]);
  const share = (tag, path) => [
    '-virtfs',
    `local,path=${path},mount_tag=${tag},security_model=none,readonly=on,multidevs=remap`,
  ];
  return [
    // PVH guests need nested paging. With the CPU model `max`, dom0 crashes at its start.
    // QEMU reports a guest's RDTSCP to Xen as RDTSC, which stops that guest.
    ...[
      'qemu-system-x86_64',
      '-M',
      'q35',
      '-accel',
      'tcg',
      '-cpu',
      'Opteron_G3,-misalignsse,-rdtscp,+npt,+ssse3,+sse4.1,+sse4.2',
      '-m',
      '2560',
      '-nodefaults',
    ],
    ...['-display', 'none', '-serial', 'stdio', '-no-reboot', ...share('outer', '/'), ...share('xen', xen)],
    ...[
      '-kernel',
      join(work, 'xen'),
      '-append',
      'dom0_mem=1792M,max:1792M com1=115200,8n1 console=com1 loglvl=warning guest_loglvl=warning',
    ],
    ...[
      '-initrd',
      `${await decompressed(kernel.image)} console=hvc0 quiet panic=1 mitigations=off nokaslr,${join(work, 'initrd.cpio')}`,
    ],
  ];
};

const threadsOf = (pid: number): number[] => globSync('*', { cwd: `/proc/${pid}/task` }).map(Number);

/**
 * The emulated machine can halt for good, and the timeouts inside it then never fire. A live one always uses some CPU,
 * or on a busy machine waits for it.
 */
export const killIfFrozen = (qemu: ChildProcess, onFrozen: () => void): void => {
  let seenMs: number | undefined;
  const timer = setInterval(() => {
    const cpuMs = activityOf(qemu.pid)?.cpuMs;
    const isWaiting = threadsOf(qemu.pid).some((id) => activityOf(id)?.state === 'busy');
    if (cpuMs !== undefined && cpuMs === seenMs && !isWaiting) {
      onFrozen();
      qemu.kill('SIGKILL');
    }
    seenMs = cpuMs;
  }, 30_000);
  qemu.once('close', () => clearInterval(timer));
};
