/**
 * Where a machine's devices sit on its PCI buses. Pure. Devices keep their slots while the machine runs, and NICs also
 * across starts, since guests name them by slot.
 *
 *   slot       format 2          format 3
 *   0 to 2     chipset, display  the same
 *   3 to 29    disks and NICs    the boot disk and NICs
 *   30         config drive      the disk bridge (on q35 that is on the root bus)
 *   31         random numbers    the same. Its other functions are in shared-slot.ts
 *                                and its third the balloon
 *   33 to 63                     slots 1 to 31 of the disk bridge: the other disks and the config drive
 *
 * Linux finds the disks in the order of these numbers, so their slots follow the order of their names.
 */
import { ShoalError } from '../../../proto/error.ts';
import { configDriveId, diskIdsOf, idsByName } from '../disk-names.ts';
import type { MachineDefinition } from '../port.ts';

export interface SlottedMachine extends MachineDefinition {
  readonly format: 2 | 3;
  /** The id of the device in each slot from `pciSlots.first` on. Null for a free slot. */
  readonly slots: readonly (string | null)[];
}

export const slotsPerBus = 32;
export const pciSlots = { first: 3, last: 29, configDrive: 30, diskBridge: 30, random: 31 } as const;

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index);
const mainSlots = range(pciSlots.first, pciSlots.last);
/** The bridge's own hot-plug controller has its slot 0. */
const bridgeSlots = range(slotsPerBus + 1, 2 * slotsPerBus - 1);

export const devicesMax = mainSlots.length + bridgeSlots.length;

export const hasDiskBridge = ({ format }: Pick<SlottedMachine, 'format'>): boolean => format === 3;

export const slotOf = (machine: SlottedMachine, { id }: { readonly id: string }): number =>
  id === configDriveId && !hasDiskBridge(machine)
    ? pciSlots.configDrive
    : pciSlots.first + machine.slots.indexOf(id);

/** The order in which the guest finds the disks when it boots. */
export const diskIdsBySlot = (machine: SlottedMachine): string[] =>
  diskIdsOf(machine).sort((a, b) => slotOf(machine, { id: a }) - slotOf(machine, { id: b }));

/** Frees the slots of removed devices, and gives new ones a slot. Throws CONFLICT if there is none. */
export const assignSlots = <Machine extends SlottedMachine>(machine: Machine): Machine => {
  const isBridged = hasDiskBridge(machine);
  const diskIds = (machine.diskNames ? idsByName(machine.diskNames) : diskIdsOf(machine)).filter(
    (id) => isBridged || id !== configDriveId,
  );
  const ids = [...diskIds, ...machine.nics.map(({ id }) => id)];
  const slots = range(0, (isBridged ? Math.max(...bridgeSlots) : pciSlots.last) - pciSlots.first).map(
    (index) => ids.find((id) => id === machine.slots[index]) ?? null,
  );
  const isFree = (slot: number): boolean => slots[slot - pciSlots.first] === null;
  const slotFor = (id: string, candidates: readonly number[], after: number): number => {
    if (slots.includes(id)) return pciSlots.first + slots.indexOf(id);
    const slot = candidates.find((each) => each > after && isFree(each)) ?? candidates.find(isFree);
    if (slot === undefined)
      throw new ShoalError(
        'CONFLICT',
        `Machine ${machine.id} has no free PCI slot. It gets more with a hard reboot, once all hosts are upgraded.`,
      );
    slots[slot - pciSlots.first] = id;
    return slot;
  };
  for (const { id, slot = 0 } of machine.nics)
    if (mainSlots.includes(slot) && isFree(slot)) slotFor(id, [slot], 0);
  // Without names, a disk takes the first free slot, from which its name is inferred later.
  let previous = 0;
  for (const id of diskIds)
    previous = slotFor(
      id,
      isBridged && id !== machine.disks[0]?.id ? bridgeSlots : mainSlots,
      machine.diskNames ? previous : 0,
    );
  // No NIC goes before the first, which would then no longer be eth0 after a reboot.
  const firstNic = machine.nics[0] ? slotFor(machine.nics[0].id, mainSlots, 0) : 0;
  const nics = machine.nics.map((nic) => ({ ...nic, slot: slotFor(nic.id, mainSlots, firstNic) }));
  return { ...machine, slots, nics };
};
