/** A machine's definition as machine.json stores it. */

import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { isPresent } from '../../base/absent.ts';
import { loadDefinitionFile, saveDefinitionFile } from '../definition-file.ts';
import { allDisksOf, defaultUserNic, isLocal } from '../devices.ts';
import { diskIdsOf, nameDisks } from '../disk-names.ts';
import { hasOptions, withoutOptions } from '../hardware-options.ts';
import { machineFiles } from '../machine-folder.ts';
import { findMachineProcess } from '../machine-process.ts';
import type { Disk, DiskSource, MachineDefinition } from '../port.ts';
import { assignSlots, diskIdsBySlot, type SlottedMachine } from './slots.ts';

export interface QemuDefinition extends SlottedMachine {
  /** The file of each local disk. */
  readonly files: Readonly<Record<string, string>>;
  /** Set while the machine must match one on another host. Otherwise QEMU uses its newest version. */
  readonly machineType?: string | undefined;
}

interface DefinitionV1 extends Omit<MachineDefinition, 'disks' | 'nics'> {
  readonly format?: undefined;
  readonly disk: Omit<Extract<DiskSource, { kind: 'image' }>, 'kind'>;
  readonly nic: { readonly macAddress: string; readonly hostName: string } | null;
}

interface StoredDefinition extends QemuDefinition {
  /** The machine has the options that its `hardware` lists. */
  readonly optionsApply?: true;
}

/** A release before 0.7.0 copies a server's hardware options into its definition, and starts the machine without them. */
export const withoutIgnoredOptions = (machine: QemuDefinition): QemuDefinition =>
  hasOptions(machine.hardware) ? { ...machine, hardware: withoutOptions(machine.hardware) } : machine;

/** The name that format 1 expects of the boot disk. */
const firstDiskFile = 'disk.qcow2';

export const diskFile = ({ files }: QemuDefinition, { id }: Pick<Disk, 'id'>): string => {
  const name = files[id];
  if (name) return name;
  throw new ShoalError('NOT_FOUND', `Cannot find local disk ${id}`);
};

type Layout = SlottedMachine & Partial<QemuDefinition>;

/** A disk keeps its file. Only the first definition uses `firstDiskFile`, so no file ever changes its disk. */
const assignFiles = (machine: Layout): QemuDefinition['files'] =>
  Object.fromEntries(
    allDisksOf(machine)
      .filter(isLocal)
      .map(({ id }, index) => [
        id,
        machine.files?.[id] ?? (index === 0 && !machine.files ? firstDiskFile : `disk-${id}.qcow2`),
      ]),
  );

/** Gives new devices their name, slot and file, and frees those of removed ones. */
export const layOut = (machine: Layout): QemuDefinition =>
  assignSlots({
    ...machine,
    diskNames: machine.diskNames && nameDisks(machine, diskIdsOf(machine), machine.diskNames),
    files: assignFiles(machine),
  });

/** The disk and the NIC get slots 3 and 4, where QEMU had put them. */
const migrate = ({ disk, nic, format: _, ...rest }: DefinitionV1): QemuDefinition =>
  layOut({
    ...rest,
    format: 2,
    slots: [],
    disks: [{ id: 'root', source: { kind: 'image', ...disk } }],
    nics: nic ? [defaultUserNic(nic.macAddress, nic.hostName)] : [],
  });

/** For a definition without names. Those of a guest that runs or is suspended depend on its past: see inferred-names.ts. */
const namesIfStopped = async (
  folder: string,
  machine: QemuDefinition,
): Promise<QemuDefinition['diskNames']> =>
  isPresent(join(folder, machineFiles.memory)) || (await findMachineProcess(folder, machine.id))
    ? undefined
    : nameDisks(machine, diskIdsBySlot(machine));

/** A file of format 1 is migrated in memory, and rewritten only when the machine's devices change. */
export const loadDefinition = async (folder: string): Promise<QemuDefinition | undefined> => {
  const stored = (await loadDefinitionFile(folder)) as StoredDefinition | DefinitionV1 | undefined;
  if (!stored) return undefined;
  if (stored.format === undefined) return migrate(stored);
  if (stored.format === 2 || stored.format === 3) {
    const { optionsApply, ...listed } = stored;
    const machine = optionsApply ? listed : withoutIgnoredOptions(listed);
    return layOut({ ...machine, diskNames: machine.diskNames ?? (await namesIfStopped(folder, machine)) });
  }
  throw new ShoalError(
    'CONFLICT',
    `Cannot read the machine in ${folder}: a newer release of shoal defined it`,
  );
};

/** What format 1 needs to run the machine, in case the host is rolled back during an upgrade. */
const formatOneFields = ({ disks: [disk], nics: [nic] }: MachineDefinition): object => ({
  disk: disk?.source,
  nic: nic?.link.kind === 'user' ? { macAddress: nic.macAddress, hostName: nic.link.hostName } : null,
});

export const saveDefinition = (folder: string, machine: QemuDefinition): Promise<void> =>
  saveDefinitionFile(folder, {
    ...machine,
    ...formatOneFields(machine),
    ...(hasOptions(machine.hardware) && { optionsApply: true }),
  });
