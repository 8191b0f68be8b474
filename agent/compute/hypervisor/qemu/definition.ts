/** A machine's definition as machine.json stores it. Devices keep their PCI slots, since guests name NICs by slot. */
import { join } from 'node:path';
import { ShoalError } from '../../../../proto/error.ts';
import { readFileIfExists, writeFileAtomic } from '../../../base/atomic-file.ts';
import { allDisksOf, defaultUserNic, devicesOf, isLocal } from '../devices.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Device, Disk, DiskSource, MachineDefinition } from '../port.ts';

export interface QemuDefinition extends MachineDefinition {
  readonly format: 2;
  /** The id of the device in each PCI slot from `pciSlots.first` on. Null for a free slot. */
  readonly slots: readonly (string | null)[];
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

/** The chipset and the display have slots 0 to 2. */
export const pciSlots = { first: 3, last: 29, configDrive: 30, random: 31 } as const;

export const slotOf = (machine: QemuDefinition, device: Device): number =>
  pciSlots.first + machine.slots.indexOf(device.id);

/** The name that format 1 expects of the boot disk. */
const firstDiskFile = 'disk.qcow2';

export const diskFile = ({ files }: QemuDefinition, { id }: Pick<Disk, 'id'>): string => {
  const name = files[id];
  if (name) return name;
  throw new ShoalError('NOT_FOUND', `Cannot find local disk ${id}`);
};

type Layout = MachineDefinition & Partial<QemuDefinition>;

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

/** Frees the slots of removed devices. A new device gets the slot that it asks for, or else the lowest free one. */
export const assignSlots = (machine: Layout): QemuDefinition => {
  const ids = devicesOf(machine).map(({ id }) => id);
  const slots = Array.from({ length: pciSlots.last - pciSlots.first + 1 }, (_, index) => {
    const id = machine.slots?.[index];
    return id && ids.includes(id) ? id : null;
  });
  for (const { id, slot = 0 } of machine.nics)
    if (!slots.includes(id) && slots[slot - pciSlots.first] === null) slots[slot - pciSlots.first] = id;
  for (const id of ids) if (!slots.includes(id)) slots[[...slots, null].indexOf(null)] = id;
  const nics = machine.nics.map((nic) => ({ ...nic, slot: pciSlots.first + slots.indexOf(nic.id) }));
  return { ...machine, format: 2, slots, nics, files: assignFiles(machine) };
};

/** The disk and the NIC get slots 3 and 4, where QEMU had put them. */
const migrate = ({ disk, nic, format: _, ...rest }: DefinitionV1): QemuDefinition =>
  assignSlots({
    ...rest,
    disks: [{ id: 'root', source: { kind: 'image', ...disk } }],
    nics: nic ? [defaultUserNic(nic.macAddress, nic.hostName)] : [],
  });

/** A file of format 1 is migrated in memory, and rewritten only when the machine's devices change. */
export const loadDefinition = async (folder: string): Promise<QemuDefinition | undefined> => {
  const bytes = await readFileIfExists(join(folder, machineFiles.definition));
  if (!bytes) return undefined;
  const stored = JSON.parse(Buffer.from(bytes).toString()) as QemuDefinition | DefinitionV1;
  if (stored.format === undefined) return migrate(stored);
  if (stored.format === 2) return assignSlots(stored);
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
  writeFileAtomic(
    join(folder, machineFiles.definition),
    JSON.stringify({ ...machine, ...formatOneFields(machine) }),
    { mode: 0o600 },
  );
