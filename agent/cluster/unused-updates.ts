/** Finds the updates that are installed on this machine but not in use: a kernel, and QEMU. */
import { open, readdir, readlink } from 'node:fs/promises';
import { release, version } from 'node:os';
import { join } from 'node:path';
import { KiB } from '../../proto/units.ts';
import { unlessAbsent } from '../base/absent.ts';
import { findMachineProcess } from '../hypervisor/machine-process.ts';

/** The setup code of an x86 kernel, which names its build, is at most this long. */
const setupBytes = 32 * KiB;

const namesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(unlessAbsent)) ?? [];

/** `6.1.0-37-cloud-amd64` gives `-cloud-amd64`. A kernel of another flavour is no update. */
const flavourOf = (name: string): string => /(-[a-z]\w*)*$/.exec(name)?.[0] ?? '';

/** The installed kernel that is newer than the running one. An update may also replace a kernel under the same name. */
export const newerKernel = async (
  boot = '/boot',
  running = { name: release(), build: version() },
): Promise<string | undefined> => {
  const compare = new Intl.Collator('en', { numeric: true }).compare;
  const newest = (await namesIn(boot))
    .flatMap((file) => /^vmlinuz-(.+)/.exec(file)?.[1] ?? [])
    .filter((name) => flavourOf(name) === flavourOf(running.name))
    .sort(compare)
    .at(-1);
  if (newest === undefined || compare(newest, running.name) < 0) return undefined;
  if (newest !== running.name) return newest;
  await using file = await open(join(boot, `vmlinuz-${newest}`)).catch(() => undefined);
  const setup = (await file?.read(Buffer.alloc(setupBytes), 0, setupBytes, 0))?.buffer;
  return setup?.includes(`${newest} (`) && !setup.includes(running.build)
    ? `a newer build of ${newest}`
    : undefined;
};

/** The ids of the machines whose program has been replaced since they started. */
export const machinesOnOldQemu = async (machines: string): Promise<string[]> => {
  const found: string[] = [];
  for (const id of await namesIn(machines)) {
    const machine = await findMachineProcess(join(machines, id), id);
    const program = machine && (await readlink(`/proc/${machine.pid}/exe`).catch(() => ''));
    if (program?.endsWith(' (deleted)')) found.push(id);
  }
  return found;
};

export interface UnusedUpdates {
  readonly runningKernel: string;
  readonly newerKernel: string | undefined;
  readonly machinesOnOldQemu: readonly string[];
}

export const findUnusedUpdates = async (directory: string): Promise<UnusedUpdates> => ({
  runningKernel: release(),
  newerKernel: await newerKernel(),
  machinesOnOldQemu: await machinesOnOldQemu(join(directory, 'machines')),
});
