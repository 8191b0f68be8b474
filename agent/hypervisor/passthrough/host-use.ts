/** Finds the host's own disks and interfaces behind a device. */
import { constants, open, readdir, realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { hasCode } from '../../../proto/error.ts';
import { unlessAbsent } from '../../base/absent.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { keyedSerial } from '../../base/serial.ts';
import { silenceMs } from './sysfs.ts';

/** Two probes of one disk at once would find each other. The bound is above the number of machines that start together. */
const probes = keyedSerial('the probe of disk', 64);

/** Where the links in a folder of sysfs lead. */
export const linkTargets = async (folder: string): Promise<string[]> => {
  const names = (await readdir(folder).catch(unlessAbsent)) ?? [];
  const targets = await Promise.all(
    names.sort().map((name) => realpath(join(folder, name)).catch(unlessAbsent)),
  );
  return targets.filter((path) => path !== undefined);
};

/** A drive without a medium, or one that is just being plugged in or out. */
const absentCodes = ['ENOMEDIUM', 'ENXIO', 'ENODEV'];

/** An exclusive open fails while the disk or a partition is mounted anywhere, or belongs to swap, LVM, RAID, LUKS or ZFS. */
const isInUse = async (node: string): Promise<boolean> => {
  try {
    await (await open(node, constants.O_RDONLY | constants.O_EXCL | constants.O_NONBLOCK)).close();
    return false;
  } catch (error) {
    return !absentCodes.includes((error as NodeJS.ErrnoException).code ?? '');
  }
};

/** A disk that hangs keeps its one probe, and with it one thread. */
const diskUseOf = async (root: string, name: string): Promise<string | undefined> => {
  const node = join(root, 'dev', name);
  using limit = deadline(`open ${node}`, silenceMs);
  try {
    const probing = probes.run(node, () => isInUse(node), limit.signal);
    return (await orAbort(probing, limit.signal)) ? `has the host's disk ${name}` : undefined;
  } catch (error) {
    if (!hasCode(error, 'TIMEOUT')) throw error;
    return `has the disk ${name}, which does not answer`;
  }
};

/** Resolves with a function that takes a device's folder in sysfs. */
export const readHostUses = async (
  root: string,
): Promise<(folder: string) => Promise<string | undefined>> => {
  const interfaces = await linkTargets(join(root, 'sys/class/net'));
  const disks = await linkTargets(join(root, 'sys/block'));
  return async (folder) => {
    const isBehind = (path: string): boolean => path.startsWith(`${folder}/`);
    const link = interfaces.find(isBehind);
    if (link) return `has the host's interface ${basename(link)}`;
    for (const path of disks.filter(isBehind)) {
      // With NVMe multipath, the controller has only a hidden path to the disk. sysfs writes a slash as "!".
      const name = basename(path)
        .replace(/^(nvme\d+)c\d+/, '$1')
        .replaceAll('!', '/');
      const use = await diskUseOf(root, name);
      if (use) return use;
    }
    return undefined;
  };
};
