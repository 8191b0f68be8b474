/** What a machine starts from, besides its disks: the firmware, a CD, or a kernel with its ramdisk. */
import { chmod, constants, copyFile, link, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { writeFileAtomic } from '../../base/atomic-file.ts';
import { machineFiles } from '../machine-folder.ts';
import type { BootFile, Hardware } from '../port.ts';
import { grant, type Machine } from './machine.ts';

/** Debian's and Ubuntu's package ovmf. Both files must have the same size on every host that a machine moves to. */
const ovmf = { code: '/usr/share/OVMF/OVMF_CODE_4M.fd', variables: '/usr/share/OVMF/OVMF_VARS_4M.fd' };

const defaultCommandLine = ({ diskBus }: Hardware): string =>
  `root=/dev/${diskBus ? 'sda' : 'vda'} console=tty0 console=ttyS0`;

/** The CD comes after the first disk, so it boots until a system is installed. */
export const bootArguments = (hardware: Hardware = {}): string[] => {
  const {
    firmware,
    chipset,
    cdromId,
    kernelId,
    ramdiskId,
    commandLine = defaultCommandLine(hardware),
  } = hardware;
  const cdromPlace = chipset === 'q35' ? 'bus=ide.5' : 'bus=ide.1,unit=1';
  return [
    firmware && ['-drive', `if=pflash,format=raw,readonly=on,file=${ovmf.code}`],
    firmware && ['-drive', `if=pflash,format=raw,file=${machineFiles.uefiVariables}`],
    cdromId && [
      '-drive',
      `if=none,id=cdrom,media=cdrom,format=raw,file.locking=off,file.filename=${machineFiles.cdrom}`,
    ],
    cdromId && ['-device', `ide-cd,drive=cdrom,${cdromPlace},bootindex=2`],
    kernelId && ['-kernel', machineFiles.kernel, '-append', commandLine],
    ramdiskId && ['-initrd', machineFiles.ramdisk],
  ].flatMap((option) => option || []);
};

export const prepareFirmware = async (machine: Machine, { firmware }: Hardware = {}): Promise<void> => {
  if (!firmware) return;
  const path = join(machine.folder, machineFiles.uefiVariables);
  const [own, template] = await Promise.all(
    [path, ovmf.variables].map((file) => stat(file).catch(() => undefined)),
  );
  if (!template)
    throw new ShoalError(
      'CONFLICT',
      `Cannot start machine ${machine.id} with UEFI: install the package ovmf`,
    );
  if (own?.size !== template.size) await copyFile(ovmf.variables, path, constants.COPYFILE_FICLONE);
  await grant(machine, [machineFiles.uefiVariables]);
};

export const readFirmware = (folder: string): Promise<Uint8Array | undefined> =>
  readFile(join(folder, machineFiles.uefiVariables)).catch(() => undefined);

export const writeFirmware = async ({ folder }: Machine, bytes: Uint8Array): Promise<void> =>
  writeFileAtomic(join(folder, machineFiles.uefiVariables), bytes);

/** A hard link, which the machine's user can read but not change. The image's own folder stays private. */
export const setBootFile = async ({ folder }: Machine, kind: BootFile, source: string): Promise<void> => {
  const path = join(folder, machineFiles[kind]);
  await rm(`${path}.tmp`, { force: true });
  await chmod(source, 0o444);
  await link(source, `${path}.tmp`);
  await rename(`${path}.tmp`, path);
  // Renaming does nothing if both names are the same file already.
  await rm(`${path}.tmp`, { force: true });
};
