/** Creates, changes and removes a machine's folder. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { writeFileAtomic } from '../../../base/atomic-file.ts';
import { allDisksOf, checkDevices, devicesOf, isLocal } from '../devices.ts';
import { createFolder, machineFiles } from '../machine-folder.ts';
import { findMachineProcess } from '../machine-process.ts';
import type { Disk, MachineSpec } from '../port.ts';
import { assignSlots, loadDefinition, type QemuDefinition, saveDefinition } from './definition.ts';
import { createDisk } from './local-disks.ts';
import { type Machine, releaseDevice } from './machine.ts';
import { endProcess } from './power.ts';

export const saveConfigDrive = ({ folder }: Machine, image: Uint8Array): Promise<void> =>
  writeFileAtomic(join(folder, machineFiles.configDrive), image, { mode: 0o600 });

/** NICs keep their slots. Disks take the free ones in order, which is the order of their names in the guest. */
const redefined = (known: QemuDefinition | undefined, spec: MachineSpec): QemuDefinition => {
  const { configDrive, ...rest } = spec;
  const existing = known ? allDisksOf(known).filter(isLocal) : [];
  const asItIs = (disk: Disk): Disk => existing.find(({ id }) => id === disk.id) ?? disk;
  return assignSlots({
    ...rest,
    disks: spec.disks.map(asItIs),
    keptDisks: (spec.keptDisks ?? []).map(asItIs),
    hasConfigDrive: configDrive === 'keep' ? (known?.hasConfigDrive ?? false) : configDrive !== null,
    ...(known && {
      files: known.files,
      slots: known.slots.map((id) => (spec.nics.some((nic) => nic.id === id) ? id : null)),
    }),
  });
};

/** All that a spec can change. */
const essenceOf = (machine: QemuDefinition): string => {
  const { epoch, vcpus, memoryMiB, disks, keptDisks = [], nics, machineType, hardware } = machine;
  return JSON.stringify([epoch, vcpus, memoryMiB, disks, keptDisks, nics, machineType, hardware]);
};

export const define = async (
  machine: Machine,
  spec: MachineSpec,
  signal: AbortSignal,
): Promise<QemuDefinition> => {
  const { id, folder } = machine;
  const known = await loadDefinition(folder);
  if (known && (await findMachineProcess(folder, id))) return known;
  checkDevices(machine.capabilities, spec);
  const definition = redefined(known, spec);
  // Nothing is written then, so a machine can start on a full disk.
  if (spec.configDrive === 'keep' && known && essenceOf(definition) === essenceOf(known)) return known;
  if (!known) await createFolder(machine);
  if (spec.configDrive instanceof Uint8Array) await saveConfigDrive(machine, spec.configDrive);
  for (const disk of allDisksOf(definition))
    if (!known?.files[disk.id]) await createDisk(machine, definition, disk);
  signal.throwIfAborted();
  await saveDefinition(folder, definition);
  if (!known) return definition;
  const remaining = new Set([...allDisksOf(definition), ...definition.nics].map((device) => device.id));
  for (const device of [...devicesOf(known), ...(known.keptDisks ?? [])])
    if (!remaining.has(device.id)) await releaseDevice(machine, known, device);
  return definition;
};

export const destroy = async (machine: Machine): Promise<void> => {
  await endProcess(machine, true);
  await machine.qemu.close();
  const definition = await loadDefinition(machine.folder).catch(() => undefined);
  if (definition) for (const nic of definition.nics) await releaseDevice(machine, definition, nic);
  await rm(machine.folder, { recursive: true, force: true });
};
