/**
 * A custom size is a flavor whose id states it: `BASE.3c.3000m.25g`. It has the extra specs of the flavor BASE, and
 * none if that is `custom`. No record is stored, so there is nothing to count, back up or purge.
 */
import type { Flavor } from './rest/compute/flavor.ts';

/** `ram` is in MiB, and `disk` in GiB. */
export type Size = Pick<Flavor, 'vcpus' | 'ram' | 'disk'>;

export const sizeFields = ['vcpus', 'ram', 'disk'] as const;
/** Less memory is a mistake for GiB. A disk of 0 has its image's size. */
export const sizeMin: Size = { vcpus: 1, ram: 64, disk: 0 };
/** QEMU needs an emulated IOMMU for more vCPUs. A volume has the same largest size. */
export const sizeMax: Size = { vcpus: 255, ram: 2 ** 24, disk: 16_384 };
export const plainBase = 'custom';

export const isInRange = (field: keyof Size, value: number): boolean =>
  Number.isInteger(value) && value >= sizeMin[field] && value <= sizeMax[field];

export const customName = (base: string, { vcpus, ram, disk }: Size): string =>
  `${base}.${vcpus}c.${ram}m.${disk}g`;

/** Each size has one id, so leading zeros are not read. */
export const parseCustomId = (id: string): (Size & { readonly baseId: string }) | undefined => {
  const [, baseId = '', vcpus, ram, disk] = /^(.{1,255})\.(\d+)c\.(\d+)m\.(\d+)g$/.exec(id) ?? [];
  const size = { vcpus: Number(vcpus), ram: Number(ram), disk: Number(disk) };
  const isValid = sizeFields.every((field) => isInRange(field, size[field]));
  return isValid && customName(baseId, size) === id ? { ...size, baseId } : undefined;
};

/** Of Nova's detailed quotas, whose body clients check strictly: the GiB that the root disks of custom sizes count with. */
export const customDisksHeader = 'x-shoal-custom-disk-gigabytes';
