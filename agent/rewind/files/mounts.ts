/** Mounts a guest's file systems inside the appliance, where the guest's own fstab has them. */

import { serialCharsMax } from '../../../proto/disk-serial.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { Guestfish } from './guestfish.ts';
import { bytesOf, textOf } from './names.ts';

export interface Mounts {
  /** Mount points whose file system is not on these disks, or cannot be mounted. */
  readonly missing: readonly string[];
}

/** Of a hash or a struct as guestfish prints it. */
export const fieldsOf = (answer: string): Map<string, string> =>
  new Map(Array.from(answer.matchAll(/^(.+?): (.*)$/gm), ([, key = '', value = '']) => [key, value]));

/** libguestfs does not know the disks' serial numbers. */
const resolveSerial = (spec: string, serials: readonly (string | undefined)[], devices: string[]): string => {
  const [, serial, partition = ''] = /^\/dev\/disk\/by-id\/virtio-(.+?)(?:-part(\d+))?$/.exec(spec) ?? [];
  const device = serial && devices[serials.findIndex((each) => each?.slice(0, serialCharsMax) === serial)];
  return device ? device + partition : spec;
};

/**
 * libguestfs names the disks in the order in which they were added, but its kernel may find them in another.
 * Before release 1.58 it answers with the kernel's name for a btrfs subvolume, and takes that for another disk later.
 */
const askFilesystems = async (fish: Guestfish, command: string, ...words: string[]): Promise<string> => {
  const answer = await fish.ask(command, ...words);
  if (!answer.includes('btrfsvol:')) return answer;
  if (Number(fieldsOf(await fish.ask('version')).get('minor')) >= 58) return answer;
  const byKernelName = new Map<string, string>();
  for (const device of (await fish.ask('list-devices')).split('\n'))
    byKernelName.set(await fish.ask('mountable-device', device), device);
  return answer.replace(/(?<=btrfsvol:)\/dev\/sd[a-z]+/g, (name) => byKernelName.get(name) ?? name);
};

/** Their types by name. It is slow, because it probes every partition. */
const listFilesystems = async (fish: Guestfish): Promise<Map<string, string>> =>
  new Map(
    [...fieldsOf(await askFilesystems(fish, 'list-filesystems'))].filter(
      ([, type]) => !['swap', 'unknown'].includes(type),
    ),
  );

const describe = (types: Map<string, string>): string =>
  textOf(
    Array.from(types, ([name, type]) => `${name} (${type})`)
      .slice(0, 100)
      .join(', '),
  );

/** For users: the file systems that they can choose from. */
export const choicesOf = async (fish: Guestfish): Promise<string> => describe(await listFilesystems(fish));

const chooseFilesystem = async (fish: Guestfish, wanted: string | undefined): Promise<string> => {
  const types = await listFilesystems(fish);
  const [first] = types.keys();
  if (first === undefined)
    throw new ShoalError(
      'NOT_FOUND',
      'Cannot find a file system: the disks are empty, encrypted or in an unknown format',
    );
  if (wanted === undefined && types.size === 1) return first;
  if (wanted === undefined)
    throw new ShoalError('CONFLICT', `Choose a file system with --filesystem: ${describe(types)}`);
  if (types.has(bytesOf(wanted))) return bytesOf(wanted);
  throw new ShoalError(
    'NOT_FOUND',
    `There is no file system ${JSON.stringify(wanted)}. The disks have ${describe(types)}`,
  );
};

/** With `wanted`, only that file system. Throws NOT_FOUND, and CONFLICT if the caller must choose one. */
export const mountGuest = async (
  fish: Guestfish,
  serials: readonly (string | undefined)[],
  wanted: string | undefined,
): Promise<Mounts> => {
  const systems =
    wanted === undefined ? (await askFilesystems(fish, '-inspect-os')).split('\n').filter(Boolean) : [];
  const root = systems.length === 1 ? systems[0] : undefined;
  // Without `utf8`, FAT may show names that are not ASCII with question marks.
  const optionsOf = async (device: string): Promise<string> =>
    (await fish.ask('-vfs-type', device)) === 'vfat' ? 'ro,utf8' : 'ro';
  const top = root ?? (await chooseFilesystem(fish, wanted));
  await fish.ask('mount-options', await optionsOf(top), top, '/');
  if (root === undefined) return { missing: [] };
  const devices = (await fish.ask('list-devices')).split('\n');
  const fstab = [...fieldsOf(await askFilesystems(fish, 'inspect-get-mountpoints', root))];
  const missing: string[] = [];
  for (const [point, spec] of fstab.sort(([a], [b]) => a.length - b.length)) {
    if (point === '/') continue;
    const device = resolveSerial(spec, serials, devices);
    const before = await fish.ask('mounts');
    await fish.ask('-mount-options', await optionsOf(device), device, point);
    if ((await fish.ask('mounts')) === before) missing.push(point.replace(/\/+$/, ''));
  }
  return { missing };
};
