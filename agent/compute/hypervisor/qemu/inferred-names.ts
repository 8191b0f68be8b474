/** The disk names of a machine that was defined by a release that did not track them. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { diskIdsOf, nameDisks } from '../disk-names.ts';
import { machineFiles } from '../machine-folder.ts';
import { findMachineProcess } from '../machine-process.ts';
import type { DiskNames } from '../port.ts';
import { diskIdsBySlot, pciSlots, type SlottedMachine, slotOf } from './slots.ts';

/**
 * The command line has the disks that the guest found at boot. Each later one took the first free slot and the first
 * free name, so a free slot before it stands for a name that is free again.
 */
export const namesFromArguments = (machine: SlottedMachine, args: readonly string[]): DiskNames => {
  const idsInSlots = new Map(diskIdsOf(machine).map((id) => [slotOf(machine, { id }), id]));
  const serialOf = (id: string): string =>
    (machine.disks.find((disk) => disk.id === id)?.serial ?? id).slice(0, 20);
  const [atBoot, later]: [string[], string[]] = [[], []];
  for (let slot = pciSlots.first; slot <= pciSlots.configDrive; slot++) {
    const option = args.find((arg) => arg.includes(`,id=device${slot},`)) ?? '';
    const isVirtioDisk = option.startsWith('driver=virtio-blk-pci,');
    const isNic = option.includes(',netdev=');
    const id = idsInSlots.get(slot);
    const isSame =
      id && (isVirtioDisk ? option.includes(`,serial=${serialOf(id)}`) : option !== '' && !isNic);
    if (isSame) atBoot.push(id);
    else {
      if (isVirtioDisk) atBoot.push(`gone-${slot}`);
      if (id) later.push(id);
      else if (!isNic && !machine.slots[slot - pciSlots.first]) later.push(`gap-${slot}`);
    }
  }
  const ids = diskIdsOf(machine);
  const names = nameDisks(
    machine,
    [...atBoot.filter((id) => ids.includes(id)), ...later],
    nameDisks(machine, atBoot),
  );
  return nameDisks(machine, ids, names);
};

/** Undefined for a guest that booted in an earlier process, before a migration or a suspension. */
export const inferNames = async (folder: string, machine: SlottedMachine): Promise<DiskNames | undefined> => {
  const found = await findMachineProcess(folder, machine.id);
  if (!found)
    return existsSync(join(folder, machineFiles.memory))
      ? undefined
      : nameDisks(machine, diskIdsBySlot(machine));
  const args = (await readFile(`/proc/${found.pid}/cmdline`, 'utf8').catch(() => '')).split('\0');
  const isReadable = args.some((arg) => arg.includes(`,id=device${pciSlots.random},`));
  return isReadable && !args.includes('-incoming') ? namesFromArguments(machine, args) : undefined;
};
