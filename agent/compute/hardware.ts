/** The image properties that decide what machine a server gets. A value that cannot take effect is refused. */
import { ShoalError } from '../../proto/error.ts';
import type { Principal } from '../http/port.ts';
import type { Hardware } from '../hypervisor/port.ts';
import { directBootOf } from '../image/disk/kind.ts';
import type { Image, Images } from '../image/port.ts';
import type { DiskOrigin } from './host/description.ts';
import { badRequestOn } from './server/server-ports.ts';
import { isReplacement, replacedImage } from './server/source-image.ts';

type Properties = Readonly<Record<string, string>>;

const x86 = ['x86_64', 'amd64', 'x64', 'i686', 'i386'];

/** The first value is the default. */
const supported: Readonly<Record<string, readonly string[]>> = {
  hw_firmware_type: ['bios', 'uefi'],
  hw_machine_type: ['pc', 'q35'],
  hw_disk_bus: ['virtio', 'scsi', 'sata', 'ide'],
  hw_vif_model: ['virtio', 'e1000', 'e1000e', 'rtl8139', 'vmxnet3'],
  hw_scsi_model: ['virtio-scsi'],
  hw_architecture: x86,
  architecture: x86,
  os_secure_boot: ['disabled', 'optional'],
  hw_cpu_policy: ['shared'],
  hw_tpm_version: [],
  hw_numa_nodes: [],
  hw_mem_encryption: ['false'],
};

const fields = {
  firmware: 'hw_firmware_type',
  chipset: 'hw_machine_type',
  diskBus: 'hw_disk_bus',
  nicModel: 'hw_vif_model',
} as const;

const bad = (message: string): ShoalError => new ShoalError('BAD_REQUEST', message);

/** Undefined for the default. A machine type with a version, such as `pc-q35-6.2`, gives the newest of its chipset. */
const choiceOf = (properties: Properties, name: string): string | undefined => {
  const value = properties[name]
    ?.toLowerCase()
    .replace(/^pc-q35-.*/, 'q35')
    .replace(/^pc-i440fx-.*/, 'pc');
  const values = supported[name] ?? [];
  if (!value || value === values[0]) return undefined;
  if (values.includes(value)) return value;
  throw bad(
    `The image property ${name}=${properties[name]} is not supported.${values.length > 0 ? ` Use ${values.join(', ')}.` : ''}`,
  );
};

const devicesOf = (properties: Properties): Hardware => {
  for (const name of Object.keys(supported)) choiceOf(properties, name);
  const chosen = Object.entries(fields).map(([field, name]) => [field, choiceOf(properties, name)]);
  const hardware: Hardware = Object.fromEntries(chosen.filter(([, value]) => value));
  if (hardware.diskBus === 'ide' && hardware.chipset === 'q35')
    throw bad('The machine type q35 has no IDE bus. Use hw_disk_bus=sata.');
  return hardware;
};

/** `source` is an image, or the image metadata of a root volume. Undefined: all is default. Throws BAD_REQUEST. */
export const resolveHardware = async (
  images: Pick<Images, 'get'>,
  principal: Principal,
  source: Pick<Image, 'properties'> & Partial<Pick<Image, 'id' | 'diskFormat' | 'owner' | 'updatedAtMs'>>,
): Promise<Hardware | undefined> => {
  const { properties } = source;
  const directBoot = directBootOf(source);
  for (const id of [directBoot?.kernelId, directBoot?.ramdiskId]) {
    const image = id && (await images.get(principal, id).catch(badRequestOn('NOT_FOUND')));
    if (image && image.status !== 'active') throw bad(`Image ${id} is not active.`);
    if (image && isReplacement(image, source.owner ?? '', source.updatedAtMs ?? Infinity))
      throw replacedImage(image.id);
  }
  const hardware: Hardware = {
    ...devicesOf(properties),
    ...(source.diskFormat === 'iso' && source.id && { cdromId: source.id }),
    ...(directBoot && { kernelId: directBoot.kernelId }),
    ...(directBoot?.ramdiskId && { ramdiskId: directBoot.ramdiskId }),
    ...(directBoot && properties.os_command_line && { commandLine: properties.os_command_line }),
  };
  return Object.keys(hardware).length > 0 ? hardware : undefined;
};

/** What a snapshot needs to boot like its server. */
export const propertiesOf = (hardware: Hardware = {}): Properties => {
  const names = { ...fields, kernelId: 'kernel_id', ramdiskId: 'ramdisk_id', commandLine: 'os_command_line' };
  const entries = Object.entries(names).map(([field, name]) => [name, hardware[field as keyof Hardware]]);
  return Object.fromEntries(entries.filter(([, value]) => value));
};

/** An ISO image is a CD beside an empty disk. */
export const originOf = (imageId: string, hardware: Hardware | undefined): DiskOrigin =>
  hardware?.cdromId ? { kind: 'blank' } : { kind: 'image', imageId };
