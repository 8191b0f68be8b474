/** What is encrypted on this machine, and what its boot waits for: from sysfs, crypttab and fstab. It runs no program. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { readFileIfExists } from '../../../base/atomic-file.ts';
import { isWithin, unescaped } from '../../../base/mounts.ts';
import { btrfsDevices, deviceName } from '../../../chunk/disk/detect-class.ts';
import type { Survey, Volume } from '../port.ts';

interface Stack {
  /** Every way down to a disk leads through dm-crypt. */
  readonly isEncrypted: boolean;
  readonly volumes: readonly Volume[];
}

export const textOf = async (path: string): Promise<string> =>
  Buffer.from((await readFileIfExists(path)) ?? []).toString();

const rowsOf = async (path: string): Promise<string[][]> =>
  (await textOf(path))
    .split('\n')
    .filter((line) => /^\s*[^#\s]/.test(line))
    .map((line) => line.trim().split(/\s+/).map(unescaped));

/** Any other error must not pass for a missing volume, which the next binding would leave out. */
const ifMissing = (error: NodeJS.ErrnoException): undefined => {
  if (error.code !== 'ENOENT') throw error;
  return undefined;
};

const pathsIn = async (folder: string): Promise<string[]> =>
  ((await readdir(folder).catch(ifMissing)) ?? []).map((name) => join(folder, name));

/** `links` lead to block devices in sysfs. */
const stackOf = async (links: readonly string[]): Promise<Stack> => {
  const below = async (link: string): Promise<Stack> => {
    const device = await realpath(link).catch(ifMissing);
    if (!device) return stackOf([]);
    if (await textOf(join(device, 'partition'))) return below(dirname(device));
    const [lower, id] = [await pathsIn(join(device, 'slaves')), await textOf(join(device, 'dm/uuid'))];
    // zram stays in memory.
    if (id.startsWith('CRYPT-PLAIN-') || basename(device).startsWith('zram'))
      return { isEncrypted: true, volumes: [] };
    const uuid = /^CRYPT-LUKS\d-(\w{8})(\w{4})(\w{4})(\w{4})(\w{12})-/.exec(id)?.slice(1).join('-');
    if (!uuid) return stackOf(lower);
    const name = (await textOf(join(device, 'dm/name'))).trim();
    return { isEncrypted: true, volumes: [{ name, uuid, device: `/dev/${basename(lower[0] ?? '')}` }] };
  };
  const stacks = await Promise.all(links.map(below));
  return {
    isEncrypted: stacks.length > 0 && stacks.every(({ isEncrypted }) => isEncrypted),
    volumes: stacks.flatMap(({ volumes }) => volumes),
  };
};

const stackUnder = async (root: string, path: string): Promise<Stack> => {
  const found = await stat(path, { bigint: true }).catch(ifMissing);
  if (!found) return stackUnder(root, dirname(path));
  const kernel = { sysfs: join(root, 'sys'), mountinfo: join(root, 'proc/self/mountinfo') };
  const own = join(kernel.sysfs, 'dev/block', deviceName(found.isBlockDevice() ? found.rdev : found.dev));
  const pool = await btrfsDevices(kernel, await realpath(path));
  return stackOf(pool.length > 0 ? pool : [own]);
};

const has = (options: string | undefined, ...wanted: string[]): boolean =>
  wanted.some((one) => options?.split(',').includes(one));

const prompts = ([, , key = 'none', options = '']: readonly string[]): boolean =>
  ['none', '-'].includes(key) && !options.includes('keyscript=');

const mountPoints = async (root: string): Promise<string[]> =>
  (await rowsOf(join(root, 'proc/self/mountinfo'))).map((row) => row[4] ?? '');

/** In all of these, `root` holds /sys, /proc and /etc. */
export const whyBootUnusable = async (root = '/'): Promise<string | undefined> => {
  const isListed = (await rowsOf(join(root, 'etc/fstab'))).some(([, point]) => point === '/boot');
  if (isListed && !(await mountPoints(root)).includes('/boot')) return '/boot is not mounted';
  return (await stackUnder(root, '/boot')).volumes.length > 0 ? '/boot must not be encrypted' : undefined;
};

/** Whether the initramfs opens a volume. It then hands the secret on, and the others need no network. */
export const unlocksEarly = async (root = '/'): Promise<boolean> =>
  (await stackUnder(root, '/')).volumes.length > 0 ||
  (await rowsOf(join(root, 'etc/crypttab'))).some((row) => prompts(row) && has(row[3], 'initramfs'));

/** Without its line in fstab, systemd would not hold the agent back. Without the options, the network would wait for the mount. */
const mountObstacles = async (root: string, directory: string, isEarly: boolean): Promise<string[]> => {
  const path = (await realpath(directory).catch(ifMissing)) ?? directory;
  const point =
    (await mountPoints(root))
      .filter((each) => isWithin(path, each))
      .sort()
      .at(-1) ?? '/';
  if (point === '/') return [];
  const row = (await rowsOf(join(root, 'etc/fstab'))).find(
    ([, own = '']) => join(own, '/') === join(point, '/'),
  );
  if (!row) return [`${point} is not in /etc/fstab`];
  const waits = has(row[3], 'nofail', '_netdev') && has(row[3], 'x-systemd.device-timeout=0');
  return isEarly || waits
    ? []
    : [`${point} needs the options nofail,x-systemd.device-timeout=0 in /etc/fstab`];
};

export const surveyMachine = async (directories: readonly string[], root = '/'): Promise<Survey> => {
  const swaps = (await rowsOf(join(root, 'proc/swaps'))).slice(1).map(([path = '']) => path);
  const [crypttab, isEarly] = [await rowsOf(join(root, 'etc/crypttab')), await unlocksEarly(root)];
  const [plain, obstacles, volumes]: [string[], string[], Volume[]] = [[], [], []];
  for (const path of [...directories, ...swaps]) {
    const stack = await stackUnder(root, path);
    if (!stack.isEncrypted) plain.push(path);
    if (swaps.includes(path) || stack.volumes.length === 0) continue;
    volumes.push(...stack.volumes);
    obstacles.push(...(await mountObstacles(root, path, isEarly)));
  }
  for (const { name } of volumes)
    if (!crypttab.some((row) => row[0] === name && prompts(row)))
      obstacles.push(`${name} needs a line in /etc/crypttab with the key file "none" and no keyscript`);
  for (const [name, , , options = ''] of crypttab)
    if (/(^|,)header=/.test(options) && volumes.some((volume) => volume.name === name))
      obstacles.push(`${name} has a detached header, which is not supported`);

  const awaited = crypttab.filter(
    (row) => prompts(row) && (has(row[3], 'initramfs') || !has(row[3], 'nofail', 'noauto', '_netdev')),
  );
  const open = awaited.length > 0 ? (await stackOf(await pathsIn(join(root, 'sys/block')))).volumes : [];
  for (const [name] of awaited) {
    const volume = open.find((each) => each.name === name);
    if (volume) volumes.push(volume);
    if (!volume || !isEarly) obstacles.push(`${name} needs the option nofail in /etc/crypttab`);
  }
  return {
    volumes: [...new Map(volumes.map((volume) => [volume.uuid, volume])).values()],
    plain,
    obstacles: [...new Set(obstacles)],
  };
};
