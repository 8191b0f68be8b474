/** An OVF descriptor (DMTF DSP0243), with the extensions of VMware, VirtualBox and shoal. Pure. */
import { MiB } from '../../proto/units.ts';
import { childrenOf, textOf, type XmlNode } from '../../proto/xml.ts';
import { attributeOf, descendantsOf } from './descriptor-xml.ts';
import {
  type Bus,
  countOf,
  type Machine,
  macOf,
  quoted,
  type SourceDisk,
  type SourceNic,
  unsupported,
  withBootDiskFirst,
} from './machine.ts';

export interface OvfFile {
  readonly href: string;
  readonly sizeBytes: number | undefined;
  readonly isGzipped: boolean;
}

/** `sizeBytes` is 0 if only its file tells. */
export interface OvfDisk extends SourceDisk {
  readonly file: OvfFile | undefined;
  readonly isVmdk: boolean;
}

/** CIM's `ResourceType`. Controllers for SATA, NVMe and virtio-scsi are `otherStorage`. */
export const resourceType = {
  cpu: 3,
  memory: 4,
  ide: 5,
  nic: 10,
  cd: 15,
  dvd: 16,
  disk: 17,
  otherStorage: 20,
  logicalDisk: 31,
} as const;

interface Descriptor {
  readonly name: string;
  readonly envelope: XmlNode;
  readonly system: XmlNode;
  readonly items: readonly XmlNode[];
}

const typeOf = (item: XmlNode | undefined): number => Number(item && textOf(item, 'ResourceType'));
const subtypeOf = (item: XmlNode | undefined): string => (item && textOf(item, 'ResourceSubType')) ?? '';
const isTrue = (text: string | undefined): boolean => /^(true|1)$/i.test(text ?? '');

const unitPowers: Readonly<Record<string, number>> = {
  '': 0,
  k: 1,
  kilo: 1,
  m: 2,
  mega: 2,
  g: 3,
  giga: 3,
  t: 4,
  tera: 4,
};

/** `byte * 2^20`, `byte*1024*1024` or `MegaBytes`. */
const bytesOf = (name: string, count: number, units: string): number => {
  const [, prefix = '?', factors = ''] =
    /^([a-z]*?)i?(?:bytes?|b)((?:\*\d+(?:\^\d+)?)*)$/.exec(units.toLowerCase().replace(/\s/g, '')) ?? [];
  const power = Object.hasOwn(unitPowers, prefix) ? unitPowers[prefix] : undefined;
  if (power === undefined) throw unsupported(name, `the unit ${quoted(units)} is unknown`);
  const bytes = [...factors.matchAll(/(\d+)(?:\^(\d+))?/g)].reduce(
    (product, [, base, exponent = 1]) => product * Number(base) ** Number(exponent),
    count * 1024 ** power,
  );
  if (bytes > 0 && Number.isSafeInteger(bytes)) return bytes;
  throw unsupported(name, `${count} times ${quoted(units)} is not a possible size`);
};

/** Those of the default deployment option. A later item with the same id completes an earlier one. */
const itemsOf = (envelope: XmlNode, hardware: XmlNode): XmlNode[] => {
  const options = descendantsOf(envelope, 'Configuration');
  const chosen = attributeOf(
    options.find((option) => isTrue(attributeOf(option, 'default'))) ?? options[0],
    'id',
  );
  const items = new Map<unknown, XmlNode>();
  for (const item of descendantsOf(hardware, 'Item', 'StorageItem', 'EthernetPortItem')) {
    const isChosen = attributeOf(item, 'configuration')
      ?.split(/\s+/)
      .includes(chosen ?? '');
    if (isChosen === false || ['min', 'max'].includes(attributeOf(item, 'bound') ?? '')) continue;
    const key = `${typeOf(item)} ${idOf(item)}`;
    const earlier = isChosen ? items.get(key) : undefined;
    items.set(earlier || !items.has(key) ? key : item, {
      ...item,
      children: [...item.children, ...(earlier?.children ?? [])],
    });
  }
  return [...items.values()];
};

const idOf = (item: XmlNode): string | undefined => textOf(item, 'InstanceID') ?? textOf(item, 'InstanceId');

/** OVF 0.9 has `<Section xsi:type="ovf:DiskSection_Type">` in place of `<DiskSection>`. */
const sectionsOf = (node: XmlNode, name: string): XmlNode[] =>
  descendantsOf(node, name, 'Section', 'Content').filter(
    (each) => each.name === name || attributeOf(each, 'type')?.endsWith(`${name}_Type`),
  );

const fileOf = ({ name, envelope }: Descriptor, id: string): OvfFile => {
  const files = descendantsOf(envelope, 'File').filter((file) => attributeOf(file, 'id') === id);
  const [href, size, compression = ''] = ['href', 'size', 'compression'].map((key) =>
    attributeOf(files[0], key),
  );
  if (!href || files.length > 1)
    throw unsupported(name, `it does not list the file ${quoted(id)} exactly once`);
  if (!['', 'identity', 'gzip'].includes(compression))
    throw unsupported(name, `the compression ${quoted(compression)} is unknown`);
  return {
    href,
    sizeBytes: Number(size) > 0 ? Number(size) : undefined,
    isGzipped: compression === 'gzip',
  };
};

const capacityOf = ({ name, envelope }: Descriptor, disk: XmlNode): number => {
  const stated = attributeOf(disk, 'capacity');
  const key = /^\$\{(.+)\}$/.exec(stated ?? '')?.[1];
  const property =
    key && descendantsOf(envelope, 'Property').find((each) => attributeOf(each, 'key') === key);
  const count = countOf(name, "a disk's capacity", property ? attributeOf(property, 'value') : stated);
  return bytesOf(name, count, attributeOf(disk, 'capacityAllocationUnits') || 'byte');
};

/** Every guest of the last twenty years drives AHCI, and QEMU's SCSI controllers of VMware's kinds are unreliable. */
const busOf = (controller: XmlNode | undefined): Bus => {
  if (typeOf(controller) === resourceType.ide) return 'ide';
  return /virtio/i.test(subtypeOf(controller)) ? 'scsi' : 'sata';
};

const diskOf = (descriptor: Descriptor, item: XmlNode, bus: Bus): OvfDisk => {
  const { name, envelope } = descriptor;
  const [, kind, id = ''] = /(?:(disk|file)\/)?([^/]*)$/.exec(textOf(item, 'HostResource') ?? '') ?? [];
  if (id === '') {
    const count = countOf(name, 'the size of an empty disk', textOf(item, 'VirtualQuantity'));
    const sizeBytes = bytesOf(name, count, textOf(item, 'AllocationUnits') || 'byte');
    return { label: textOf(item, 'ElementName') ?? 'empty', sizeBytes, bus, file: undefined, isVmdk: false };
  }
  if (kind === 'file') {
    const file = fileOf(descriptor, id);
    return { label: file.href, sizeBytes: 0, bus, file, isVmdk: /\.vmdk$/i.test(file.href) };
  }
  const [disk, twin] = descendantsOf(envelope, 'Disk').filter((each) => attributeOf(each, 'diskId') === id);
  if (!disk || twin) throw unsupported(name, `it does not list the disk ${quoted(id)} exactly once`);
  if (attributeOf(disk, 'parentRef'))
    throw unsupported(name, `the disk ${quoted(id)} holds only the changes to another disk`);
  const fileId = attributeOf(disk, 'fileRef');
  const file = fileId ? fileOf(descriptor, fileId) : undefined;
  const isVmdk = /vmdk/i.test(attributeOf(disk, 'format') ?? '');
  return { label: file?.href ?? id, sizeBytes: capacityOf(descriptor, disk), bus, file, isVmdk };
};

/** By the kind of controller that comes first, then by the controller's number and the place on it. */
const disksOf = (descriptor: Descriptor, notes: string[]): readonly OvfDisk[] => {
  const { items, system } = descriptor;
  const buses = settingsOf(system, 'DiskBus');
  const placed = items
    .filter((item) => typeOf(item) === resourceType.disk || typeOf(item) === resourceType.logicalDisk)
    .map((item) => {
      const parent = textOf(item, 'Parent');
      const controller = parent === undefined ? undefined : items.find((each) => idOf(each) === parent);
      const isVirtio = buses[idOf(item) ?? ''] === 'virtio';
      return {
        item,
        type: typeOf(controller) || 0,
        controller: Number(controller && textOf(controller, 'Address')) || 0,
        place: Number(textOf(item, 'AddressOnParent')) || 0,
        disk: diskOf(descriptor, item, isVirtio ? 'virtio' : busOf(controller)),
      };
    });
  const rankOf = (type: number): number => placed.findIndex((each) => each.type === type);
  const sorted = placed.toSorted(
    (a, b) => rankOf(a.type) - rankOf(b.type) || a.controller - b.controller || a.place - b.place,
  );
  const bootId = attributeOf(
    descendantsOf(system, 'BootOrderSection').find((each) => attributeOf(each, 'type') === 'disk'),
    'instanceId',
  );
  const boot = sorted.find(({ item }) => bootId !== undefined && idOf(item) === bootId);
  return withBootDiskFirst(
    sorted.map(({ disk }) => disk),
    boot?.disk,
    notes,
  );
};

/** VirtualBox keeps the MAC address and the real model in a section of its own. */
const nicsOf = ({ name, items, system }: Descriptor): SourceNic[] => {
  const adapters = descendantsOf(childrenOf(system, 'Machine')[0], 'Adapter').filter((each) =>
    isTrue(attributeOf(each, 'enabled')),
  );
  return items
    .filter((item) => typeOf(item) === resourceType.nic)
    .map((item, index) => ({
      network: textOf(item, 'Connection') ?? '',
      macAddress: macOf(
        name,
        textOf(item, 'Address') || textOf(item, 'MACAddress') || attributeOf(adapters[index], 'MACAddress'),
      ),
      model: attributeOf(adapters[index], 'type') ?? subtypeOf(item),
      isDown: textOf(item, 'AutomaticAllocation') === 'false',
    }));
};

const settingsOf = (node: XmlNode, ...names: string[]): Record<string, string> =>
  Object.fromEntries(
    descendantsOf(node, ...names).map((each) => [attributeOf(each, 'key'), attributeOf(each, 'value') ?? '']),
  );

export const parseOvf = (name: string, envelope: XmlNode): Machine<OvfDisk> => {
  const systems = sectionsOf(envelope, 'VirtualSystem');
  const [system] = systems;
  if (!system || systems.length > 1)
    throw unsupported(
      name,
      `it describes ${systems.length} machines, and must describe one. Export each machine by itself`,
    );
  const [hardware] = sectionsOf(system, 'VirtualHardwareSection');
  if (!hardware) throw unsupported(name, 'it has no VirtualHardwareSection');
  const items = itemsOf(envelope, hardware);
  const descriptor = { name, envelope, system, items };
  const [cpu, memory] = [resourceType.cpu, resourceType.memory].map((type) =>
    items.find((item) => typeOf(item) === type),
  );
  const memoryCount = countOf(name, 'the size of the memory', memory && textOf(memory, 'VirtualQuantity'));
  const memoryBytes = bytesOf(name, memoryCount, (memory && textOf(memory, 'AllocationUnits')) || 'MB');
  const vmware = settingsOf(hardware, 'Config', 'ExtraConfig');
  const [os] = sectionsOf(system, 'OperatingSystemSection');
  const osNames = [
    attributeOf(os, 'osType'),
    ...descendantsOf(os, 'Description', 'OSType').map(({ text }) => text),
  ].join(' ');
  if (/arm-?64|\barm-|aarch64/i.test(osNames))
    throw unsupported(name, 'it is an ARM machine, and shoal runs x86 guests');
  const notes: string[] = [];
  const hasCd = (item: XmlNode): boolean =>
    (typeOf(item) === resourceType.cd || typeOf(item) === resourceType.dvd) &&
    Boolean(textOf(item, 'HostResource'));
  if (items.some(hasCd)) notes.push('Its CD is left out.');
  if (descendantsOf(system, 'Property').length > 0)
    notes.push('Its OVF properties are not passed to the guest.');
  const firmware = vmware.firmware ?? attributeOf(descendantsOf(system, 'Firmware')[0], 'type');
  const tpmType = attributeOf(descendantsOf(system, 'TrustedPlatformModule')[0], 'type') ?? 'None';
  return {
    name: textOf(system, 'Name') || (attributeOf(system, 'id') ?? ''),
    vcpus: cpu ? countOf(name, 'the number of CPUs', textOf(cpu, 'VirtualQuantity')) : 1,
    memoryMiB: Math.ceil(memoryBytes / MiB),
    isUefi: /^u?efi/i.test(firmware ?? ''),
    isQ35: false,
    hasSecureBoot:
      isTrue(vmware['bootOptions.efiSecureBootEnabled']) || isTrue(vmware['uefi.secureBoot.enabled']),
    hasTpm: tpmType !== 'None' || items.some((item) => subtypeOf(item) === 'vmware.vtpm'),
    isWindows: /\bwin/i.test(osNames),
    disks: disksOf(descriptor, notes),
    nics: nicsOf(descriptor),
    properties: settingsOf(hardware, 'ImageProperty'),
    notes,
  };
};
