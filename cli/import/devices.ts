/** Chooses devices that the guest has drivers for, as image properties. Pure. */
import type { Pairs } from '../command/values.ts';
import type { Machine } from './machine.ts';

/** What an OVA from shoal may state. Others, such as `kernel_id`, name things of the cloud that it came from. */
export const portableProperties: readonly string[] = [
  'hw_firmware_type',
  'hw_machine_type',
  'hw_disk_bus',
  'hw_vif_model',
  'hw_video_model',
  'hw_tpm_version',
  'hw_tpm_model',
  'hw_qemu_guest_agent',
  'os_secure_boot',
  'os_type',
];

export const onlyPortable = (properties: Pairs = {}): Pairs =>
  Object.fromEntries(Object.entries(properties).filter(([name]) => portableProperties.includes(name)));

export interface Devices {
  readonly properties: Pairs;
  /** Of each disk. */
  readonly buses: readonly string[];
  readonly notes: readonly string[];
}

/** For a model that shoal lacks, the one that most guests can drive. */
const nicModelOf = (model: string): string =>
  ['virtio', 'e1000e', 'rtl8139', 'vmxnet3'].find((known) => model.toLowerCase().startsWith(known)) ??
  'e1000';

export const chooseDevices = (machine: Machine, overrides: Pairs = {}): Devices => {
  const { disks, nics, isUefi, hasTpm } = machine;
  const hasSecureBoot = isUefi && machine.hasSecureBoot;
  const stated = { ...onlyPortable(machine.properties), ...overrides };
  const needsQ35 = (stated.os_secure_boot ?? (hasSecureBoot && 'required')) === 'required';
  const chipset = stated.hw_machine_type ?? (machine.isQ35 || needsQ35 ? 'q35' : 'pc');
  const bootBus = disks[0]?.bus ?? 'virtio';
  const properties = {
    hw_firmware_type: isUefi ? 'uefi' : 'bios',
    hw_machine_type: chipset,
    hw_disk_bus: bootBus === 'ide' && chipset.includes('q35') ? 'sata' : bootBus,
    hw_vif_model: nicModelOf(nics[0]?.model ?? 'virtio'),
    ...(hasSecureBoot && { os_secure_boot: 'required' }),
    ...(hasTpm && { hw_tpm_version: '2.0' }),
    ...(machine.isWindows && { os_type: 'windows' }),
    ...stated,
  };
  const notes = [
    isUefi && 'Its UEFI boot entries are not imported. It boots from \\EFI\\BOOT\\BOOTX64.EFI.',
    hasTpm && 'It gets an empty TPM. An encrypted disk will ask for its recovery key.',
    new Set(nics.map(({ model }) => nicModelOf(model))).size > 1 &&
      `All its NICs become ${properties.hw_vif_model}.`,
  ].filter((note) => typeof note === 'string');
  const buses = disks.map(({ bus }, index) =>
    index > 0 && bus === 'virtio' ? bus : properties.hw_disk_bus.toLowerCase(),
  );
  return { properties, buses, notes };
};
