/**
 * CPU and memory limits for one machine, with cgroup v1 or v2.
 *
 * In v1 a machine's groups are children of the agent's own. In v2 a group that has processes cannot give controllers
 * to children, so the machines are under a top-level group of their own.
 */
import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { MiB } from '../../../proto/units.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { processPollMs, programTimeoutMs } from '../limits.ts';
import { machineFiles } from '../machine-folder.ts';
import type { MachineDefinition } from '../port.ts';
import { runProgram } from '../program.ts';

export type MachineSize = Pick<MachineDefinition, 'vcpus' | 'memoryMiB'>;

interface Cgroup {
  /** Relative to /sys/fs/cgroup. */
  readonly path: string;
  /** Files to write, in order, relative to the group. */
  readonly settings: Readonly<Record<string, string>>;
}

const v2Parent = 'shoal.machines';
/** The kernel's default. */
const cpuPeriodUs = 100_000;
/** For the threads that do I/O. */
const overheadCpus = 0.25;
/** TCG's code cache (128), video memory (16), the hypervisor's heap, and page cache for the disks. */
const overheadMiB = 512;
/** Page tables grow with the guest's memory. */
const overheadShare = 1 / 64;
/** A group stays busy for a moment while the threads of its process exit. */
const removeAttemptsMax = 40;

/** `membership` is the text of /proc/self/cgroup. */
export const planCgroups = (membership: string, name: string, size: MachineSize): Cgroup[] => {
  const bytes = String(Math.ceil(size.memoryMiB * (1 + overheadShare) + overheadMiB) * MiB);
  const quotaUs = String((size.vcpus + overheadCpus) * cpuPeriodUs);
  const v1 = [...membership.matchAll(/^\d+:([^:\n]+):(.*)$/gm)].flatMap(
    ([, list = '', own = '']): Cgroup[] => {
      const controllers = list.split(',');
      const path = join(list, own, name);
      if (controllers.includes('memory')) return [{ path, settings: { 'memory.limit_in_bytes': bytes } }];
      return controllers.includes('cpu') ? [{ path, settings: { 'cpu.cfs_quota_us': quotaUs } }] : [];
    },
  );
  if (v1.length > 0) return v1;
  const settings = {
    '../../cgroup.subtree_control': '+cpu +memory',
    '../cgroup.subtree_control': '+cpu +memory',
    'memory.max': bytes,
    'cpu.max': `${quotaUs} ${cpuPeriodUs}`,
  };
  return [{ path: join(v2Parent, name), settings }];
};

/** Mounts the v1 hierarchies that this process belongs to. */
const mountV1Script = `
lists=$(cut -d: -f2 /proc/self/cgroup | grep -Ew 'cpu|memory')
mount -n -t tmpfs -o mode=755 cgroup "$0"
for list in $lists; do mkdir "$0/$list"; mount -n -t cgroup -o "$list" cgroup "$0/$list"; done`;

/**
 * `ip netns exec` gives the agent a mount namespace of its own, with a fresh /sys and no cgroups. v1 is then mounted
 * there. Mounting v2 would reset its options for the whole host, so init's mount is used instead.
 */
const locateMount = async (): Promise<string> => {
  const usual = '/sys/fs/cgroup';
  if ((await readdir(usual).catch(() => [])).length > 0) return usual;
  const { status } = await runProgram('sh', ['-ec', mountV1Script, usual], { timeoutMs: programTimeoutMs });
  return status === 0 ? usual : `/proc/1/root${usual}`;
};

let mount: Promise<string> | undefined;
export const groupFolder = async (path: string): Promise<string> => {
  mount ??= locateMount();
  return join(await mount, path);
};

/** Node's recursive mkdir never returns on sysfs, which answers ENOENT although the parent exists. */
const makeGroup = async (group: string): Promise<void> => {
  for (const folder of [dirname(group), group])
    await mkdir(folder).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
};

/** Returns the folders of the groups that the machine should join. A limit that cannot be set is only logged. */
export const createCgroups = async (
  runtime: Runtime,
  folder: string,
  size: MachineSize,
): Promise<string[]> => {
  // Several agents may share a kernel, so the name depends on the whole path.
  const name = `shoal-${basename(folder)}-${createHash('sha256').update(folder).digest('hex').slice(0, 8)}`;
  const groups = planCgroups(await readFile('/proc/self/cgroup', 'utf8').catch(() => ''), name, size);
  // The agent that removes them may itself run in other groups.
  await writeFile(join(folder, machineFiles.cgroups), groups.map(({ path }) => path).join('\n'));
  const created: string[] = [];
  for (const { path, settings } of groups) {
    const group = await groupFolder(path);
    try {
      await makeGroup(group);
      for (const [file, value] of Object.entries(settings))
        await writeFile(join(group, file), value, { flag: 'r+' });
      created.push(group);
    } catch (error) {
      runtime.log.warn('cannot set a resource limit for a machine', { group, error: String(error) });
    }
  }
  return created;
};

/** Call it after the machine's process has exited. Idempotent. */
export const removeCgroups = async (runtime: Runtime, folder: string): Promise<void> => {
  const record = join(folder, machineFiles.cgroups);
  const paths = (await readFile(record, 'utf8').catch(() => '')).split('\n');
  for (const path of paths.filter((line) => line.includes(basename(folder))))
    for (let attempt = 0; attempt < removeAttemptsMax; attempt++) {
      const code = await rmdir(await groupFolder(path)).catch((error: NodeJS.ErrnoException) => error.code);
      if (code !== 'EBUSY') break;
      await runtime.timers.sleep(processPollMs);
    }
  await rm(record, { force: true });
};
