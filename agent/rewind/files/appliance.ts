/**
 * The small virtual machine that libguestfs boots. The agent builds it from the host's packages, because each confined
 * run has a new user id and would otherwise build its own. It lies outside the data directory, which those users cannot enter.
 */
import { chmod, lstat, mkdir, mkdtemp, readdir, readFile, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import { findProgram, runProgram } from '../../hypervisor/program.ts';
import { chooseAccel, opens } from '../../hypervisor/qemu/probe.ts';
import { applianceMemoryMiB, fetchMsMax, stallMs } from './limits.ts';

const recipe = '/usr/lib/x86_64-linux-gnu/guestfs/supermin.d';
/** The only folder that a run can write to. */
export const scratchName = 'tmp';

export interface Appliance extends AsyncDisposable {
  /** Private to this run, and removed with it. */
  readonly folder: string;
  /** As `NAME=VALUE`. */
  readonly variables: readonly string[];
  readonly groups: readonly number[];
}

/** Unlike Node's `rm`, this is safe against a process that swaps a folder for a link meanwhile. */
const remove = async (path: string): Promise<void> =>
  void (await runProgram('rm', ['-rf', path], { timeoutMs: stallMs }));

/** Removes what crashes have left. Nothing here is synced, so nothing from an earlier boot is used. */
const openCache = async (bootId: string, nowMs: number): Promise<string> => {
  const cache = join(process.env.LIBGUESTFS_CACHEDIR ?? '/var/tmp', `shoal-guestfs-${process.getuid?.()}`);
  await mkdir(cache, { recursive: true, mode: 0o711 });
  const found = await lstat(cache);
  if (!found.isDirectory() || found.uid !== process.getuid?.() || found.mode & 0o022)
    throw new Error(`Cannot use ${cache}: another user can change it`);
  await chmod(cache, 0o711);
  for (const name of await readdir(cache)) {
    const madeAtMs = (await lstat(join(cache, name)).catch(() => undefined))?.mtimeMs ?? nowMs;
    const isStale = name.startsWith('run-') ? nowMs - madeAtMs > fetchMsMax : !name.startsWith(bootId);
    if (isStale) await remove(join(cache, name));
  }
  return cache;
};

const builds = gate(1);

/** Does nothing unless the host's packages have changed since the last time. */
const build = async (image: string): Promise<void> => {
  const options = ['--build', '--if-newer', '--copy-kernel', '-f', 'ext2', '--lock', `${image}.lock`];
  const { status, stderr } = await runProgram('supermin', [...options, '-o', image, recipe], {
    timeoutMs: stallMs,
  });
  if (stderr.includes('failed to find a suitable kernel')) throw notInstalled('linux-image-amd64');
  if (status !== 0) throw new Error(`Cannot build the libguestfs appliance: ${stderr}`);
  // The kernel's copy keeps its old time, for which supermin would build everything again.
  const { mtime } = await stat(join(image, 'root'));
  await utimes(join(image, 'kernel'), mtime, mtime);
  await writeFile(join(image, 'README.fixed'), '');
  for (const name of ['.', ...(await readdir(image))]) await chmod(join(image, name), 0o755);
};

const notInstalled = (name: string): ShoalError =>
  new ShoalError(
    'NOT_IMPLEMENTED',
    `Cannot read files from disks: this host lacks the package ${name}. An admin must run "apt-get install ${name}" on each host`,
  );

/** Throws NOT_IMPLEMENTED if a package is missing. */
export const openAppliance = async (nowMs: number): Promise<Appliance> => {
  if (!(await findProgram('guestfish'))) throw notInstalled('guestfish');
  const bootId = (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim();
  const cache = await openCache(bootId, nowMs);
  await builds.run(() => build(join(cache, bootId)));
  const accel = chooseAccel('auto', {
    kvmOpens: await opens('/dev/kvm'),
    cpuinfo: await readFile('/proc/cpuinfo', 'utf8'),
  });
  const kvmGroup = accel === 'kvm' ? (await stat('/dev/kvm')).gid : 0;
  const folder = await mkdtemp(join(cache, 'run-'));
  const scratch = join(folder, scratchName);
  await mkdir(scratch, { mode: 0o700 });
  return {
    folder,
    groups: kvmGroup === 0 ? [] : [kvmGroup],
    variables: [
      'LIBGUESTFS_BACKEND=direct',
      `LIBGUESTFS_BACKEND_SETTINGS=${accel === 'kvm' ? '' : 'force_tcg'}`,
      `LIBGUESTFS_MEMSIZE=${applianceMemoryMiB}`,
      `LIBGUESTFS_PATH=${join(cache, bootId)}`,
      `TMPDIR=${scratch}`,
      `XDG_RUNTIME_DIR=${scratch}`,
    ],
    [Symbol.asyncDispose]: () => remove(folder),
  };
};
