/** The disk names of a running machine that was started by a release that did not track them. */
import { readFile } from 'node:fs/promises';
import { diskIdsOf, nameDisks } from '../disk-names.ts';
import type { MachineProcess } from '../machine-process.ts';
import type { DiskNames } from '../port.ts';
import { slotIds } from './components.ts';
import type { Connections } from './connections.ts';
import { pciSlots, type SlottedMachine, slotOf } from './slots.ts';

export interface Evidence {
  /** QEMU's command line. */
  readonly args: readonly string[];
  /** QEMU's ids of the PCI devices that were plugged in since the guest last booted. */
  readonly hotPlugged: readonly string[];
}

/**
 * Each hot-plugged disk took the first free slot and the first free name, so a free slot before it stands for a name that
 * is free again. Undefined if nothing tells whether a free slot had a disk at boot.
 */
export const namesFrom = (machine: SlottedMachine, { args, hotPlugged }: Evidence): DiskNames | undefined => {
  const ids = diskIdsOf(machine);
  const places = Array.from({ length: pciSlots.configDrive - pciSlots.first + 1 }, (_, index) => {
    const slot = pciSlots.first + index;
    const { device } = slotIds(slot);
    const id = ids.find((each) => slotOf(machine, { id: each }) === slot);
    const option = args.find((arg) => arg.includes(`,id=${device},`));
    return {
      key: id ?? `free-${slot}`,
      isCold: id !== undefined && !hotPlugged.includes(device),
      isHot: id !== undefined && hotPlugged.includes(device),
      isGap: id === undefined && !machine.slots[index] && !option?.includes(',netdev='),
      wasEmpty: option === undefined,
      hadDisk: option?.startsWith('driver=virtio-blk-pci,') ?? false,
    };
  });
  // After a migration or a suspension, the command line also has disks that were hot-plugged before it.
  const isRestored = args.includes('-incoming');
  const lastCold = places.slice(0, -1).findLastIndex(({ isCold }) => isCold);
  if (isRestored && places.slice(0, lastCold).some(({ isGap, wasEmpty }) => isGap && wasEmpty))
    return undefined;
  // Unless the guest has rebooted by itself, it also found the disks of the command line that are gone now.
  const hasRebooted = places.some(({ isCold, wasEmpty }) => isCold && wasEmpty);
  const atBoot = places.filter(
    ({ isCold, hadDisk }, index) => isCold || (hadDisk && !hasRebooted && (!isRestored || index < lastCold)),
  );
  const bootNames = nameDisks(
    machine,
    atBoot.map(({ key, isCold }) => (isCold ? key : `was-${key}`)),
  );
  const later = places.filter(({ isHot, isGap }) => isHot || isGap).map(({ key }) => key);
  const cold = places.filter(({ isCold }) => isCold).map(({ key }) => key);
  return nameDisks(machine, ids, nameDisks(machine, [...cold, ...later], bootNames));
};

interface PciDevice {
  readonly qdev_id: string;
  readonly irq?: number;
  readonly pci_bridge?: { readonly devices?: readonly PciDevice[] };
}

const withChildren = (device: PciDevice): PciDevice[] => [
  device,
  ...(device.pci_bridge?.devices ?? []).flatMap(withChildren),
];

/** The firmware writes an interrupt line into each device that it finds at boot. Linux leaves that register alone. */
export const inferNames = async (
  qemu: Connections,
  { pid }: MachineProcess,
  machine: SlottedMachine,
): Promise<DiskNames | undefined> => {
  const buses = (await qemu.execute('query-pci')) as { readonly devices: readonly PciDevice[] }[];
  const devices = buses.flatMap((bus) => bus.devices.flatMap(withChildren));
  const hasBooted = devices.some(({ qdev_id, irq }) => qdev_id === slotIds(pciSlots.random).device && irq);
  if (!hasBooted) return undefined;
  return namesFrom(machine, {
    args: (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0'),
    hotPlugged: devices.filter(({ irq }) => !irq).map(({ qdev_id }) => qdev_id),
  });
};
