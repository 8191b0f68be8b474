/** A machine as QEMU's command line. Paths are relative to the machine's folder. Pure. */

import { firstSharedFd } from '../confine/launcher.ts';
import { addressBitsMax, type CpuOffer, type GuestCpu, hostModel, hugePagesFeature } from '../cpu.ts';
import { machineFiles } from '../machine-folder.ts';
import { agentChardev } from './agent-channel.ts';
import { bootArguments } from './boot.ts';
import {
  baseFilesOf,
  type Component,
  configDriveComponents,
  diskBridge,
  pciBus,
  pciDevice,
} from './components.ts';
import { cpuOption } from './cpu-model.ts';
import type { QemuDefinition } from './definition.ts';
import { ioThreadId } from './disk-io.ts';
import type { Machine } from './machine.ts';
import { cpuFlagsOf, platformArguments, smpOf } from './platform.ts';
import { sharedSlotPlace, sharesSlot } from './shared-slot.ts';
import { hasDiskBridge, pciSlots } from './slots.ts';

/**
 * Before version 9, QEMU misses writes of an emulated CPU during a migration, and the guest arrives with corrupt
 * memory. The fault is in a fast path that is taken only if the memory is a multiple of 256 KiB.
 */
const emulationExtraKiB = 8;

/** A second function in the slot of the random number generator, so that no device moves and no slot is lost. */
const agentArguments = [
  ...['-device', `virtio-serial-pci,id=ports,max_ports=2,${sharedSlotPlace('agentChannel')}`],
  ...['-chardev', `pipe,id=${agentChardev},path=${agentChardev}`],
  ...['-device', `virtserialport,bus=ports.0,nr=1,chardev=${agentChardev},name=org.qemu.guest_agent.0`],
];

/** Its third function. The balloon is never inflated: the guest only reports its free pages, which the host takes back. */
const balloonArguments = [
  '-device',
  `virtio-balloon-pci,id=balloon,free-page-reporting=on,${sharedSlotPlace('balloon')}`,
];

/** Large BARs need address space, and a machine with a host's device never migrates to a CPU that has less. */
const cpuOf = ({ cpu, passedDevices }: QemuDefinition, offer: CpuOffer): GuestCpu | undefined => {
  if (!passedDevices || !offer.addressBits) return cpu;
  const base = cpu ?? { ...offer, model: hostModel };
  return {
    ...base,
    features: [...base.features, hugePagesFeature],
    addressBits: Math.min(offer.addressBits, addressBitsMax),
  };
};

export const qemuArguments = (
  { accel, offer }: Pick<Machine['programs'], 'accel' | 'offer'>,
  machine: QemuDefinition,
  devices: readonly Component[],
): string[] => [
  ...['-name', `guest=${machine.id}`, '-uuid', machine.guestUuid ?? machine.id],
  // cloud-init asks the metadata service only on a machine with this product name.
  ...[
    '-smbios',
    `type=1,manufacturer=shoal,product=OpenStack Nova,serial=${machine.guestUuid ?? machine.id}`,
  ],
  ...[
    '-machine',
    machine.machineType ?? machine.hardware?.chipset ?? 'pc',
    '-accel',
    accel === 'kvm' ? 'kvm' : 'tcg,tb-size=128',
  ],
  ...['-cpu', cpuOption(accel, offer, cpuOf(machine, offer)) + cpuFlagsOf(machine)],
  ...[
    '-smp',
    smpOf(machine),
    '-m',
    `${machine.memoryMiB * 1024 + (accel === 'tcg' ? emulationExtraKiB : 0)}K`,
  ],
  ...['-nodefaults', '-no-user-config', '-display', 'none'],
  // The process stays after the guest powers off, which tells that case from a crash.
  '-no-shutdown',
  ...['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
  ...['-object', `iothread,id=${ioThreadId}`],
  ...baseFilesOf(machine).flatMap((_, index) => [
    '-add-fd',
    `fd=${firstSharedFd + index},set=${firstSharedFd + index}`,
  ]),
  // The root bus of q35 has no hot-plug. A bridge gives it the slots that the i440FX has.
  ...(machine.hardware?.chipset === 'q35' ? ['-device', `pcie-pci-bridge,id=${pciBus},addr=2`] : []),
  ...(hasDiskBridge(machine) ? diskBridge(machine.hardware).option : []),
  ...bootArguments(machine.hardware),
  ...devices.flatMap(({ option }) => option),
  ...(machine.hasConfigDrive ? configDriveComponents(machine).flatMap(({ option }) => option) : []),
  ...pciDevice('virtio-rng-pci', pciSlots.random, sharesSlot(machine) ? { multifunction: 'on' } : {}).option,
  ...(machine.hasAgentChannel ? agentArguments : []),
  ...platformArguments(machine),
  ...(machine.hasBalloon ? balloonArguments : []),
  '-chardev',
  // In append mode, so that the log can be trimmed while QEMU has it open.
  `socket,id=serial,path=${machineFiles.serial},server=on,wait=off,logfile=${machineFiles.console},logappend=on`,
  ...['-serial', 'chardev:serial'],
  ...['-vnc', `unix:${machineFiles.vnc}`],
  ...['-qmp', `unix:${machineFiles.monitor},server=on,wait=off`],
];
