/** One machine of the QEMU driver, and the host resources behind its devices: disk files and taps. */
import { access, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../../proto/error.ts';
import type { Launcher } from '../confine/launcher.ts';
import { machineUid } from '../confine/machine-user.ts';
import { isNic } from '../devices.ts';
import { programTimeoutMs } from '../limits.ts';
import type { Capabilities, Device, Disk, DriverParts } from '../port.ts';
import { runProgram } from '../program.ts';
import { type Component, diskComponents, tapComponents, userComponents } from './components.ts';
import type { Connections } from './connections.ts';
import { diskFile, loadDefinition, type QemuDefinition, slotOf } from './definition.ts';
import type { QemuPrograms } from './probe.ts';

export interface Machine extends DriverParts {
  readonly id: string;
  readonly folder: string;
  readonly qemu: Connections;
  readonly programs: QemuPrograms;
  readonly launcher: Launcher;
  readonly capabilities: Capabilities;
}

export const requireDefinition = async ({ id, folder }: Machine): Promise<QemuDefinition> => {
  const definition = await loadDefinition(folder);
  if (definition) return definition;
  throw new ShoalError('NOT_FOUND', `Machine ${id} is not defined on this host`);
};

export const createDisk = async (machine: Machine, definition: QemuDefinition, disk: Disk): Promise<void> => {
  const { source } = disk;
  const path = join(machine.folder, diskFile(slotOf(definition, disk)));
  const fail = (reason: string): never => {
    throw new ShoalError(
      'INTERNAL',
      `Cannot make the disk of machine ${machine.id}: ${reason.slice(0, 500)}`,
    );
  };
  if (source.kind === 'image') await access(source.baseFile).catch((error: Error) => fail(error.message));
  await rm(path, { force: true });
  // With -u, qemu-img does not open the tenant's image, so only the confined process ever parses it.
  const backing = source.kind === 'image' ? ['-u', '-b', source.baseFile, '-F', source.baseFormat] : [];
  const args = ['create', '-q', '-f', 'qcow2', ...backing, path, String(source.sizeBytes)];
  const { status, stderr } = await runProgram(machine.programs.image, args, { timeoutMs: programTimeoutMs });
  if (status !== 0) fail(stderr);
  await using file = await open(path, 'r');
  await file.sync();
};

/** Makes the device's file or tap available to the machine's process, and says how QEMU is to use it. */
export const prepareDevice = async (
  machine: Machine,
  definition: QemuDefinition,
  device: Device,
): Promise<Component[]> => {
  const { id, folder, fabric } = machine;
  const slot = slotOf(definition, device);
  if (!isNic(device)) {
    await machine.launcher.grant(folder, [diskFile(slot)]);
    return diskComponents(definition, device);
  }
  const { link } = device;
  if (link.kind === 'user') return userComponents(slot, device, link);
  if (!fabric) throw new ShoalError('CONFLICT', `Cannot connect machine ${id}: this host has no data plane`);
  const uid = (await machineUid(folder)) ?? 0;
  const { linkName } = await fabric.plug({ id: device.id, networkId: link.networkId }, { kind: 'tap', uid });
  return tapComponents(slot, device, linkName);
};

export const releaseDevice = async (
  machine: Machine,
  definition: QemuDefinition,
  device: Device,
): Promise<void> => {
  if (!isNic(device)) await rm(join(machine.folder, diskFile(slotOf(definition, device))), { force: true });
  else if (device.link.kind === 'fabric') await machine.fabric?.unplug(device.id);
};
