/** Reads the host's PCI and USB devices from sysfs. Bridges and hubs stay with the host, and are left out. */
import { access, constants, readdir, readFile, readlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { unlessAbsent } from '../../base/absent.ts';
import type { FoundDevice } from './device.ts';
import { linkTargets, readHostUses } from './host-use.ts';
import { type Attributes, attributesOf } from './sysfs.ts';

const isPciAddress = (name: string): boolean => /^[0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]$/.test(name);
const isUsbPort = (name: string): boolean => /^\d+-[\d.]+$/.test(name);
const [pciBridgeClass, usbHubClass] = ['0604', '09'];
const barsPerFunction = 6;

/** `resource` has a line for each BAR, and `cap` is the capability register of an Intel IOMMU. */
const pciFiles = [
  'vendor',
  'device',
  'class',
  'resource',
  'boot_vga',
  'reset_method',
  'iommu/intel-iommu/cap',
  'sriov_numvfs',
];
const usbFiles = ['idVendor', 'idProduct', 'bDeviceClass', 'dev', 'serial', 'manufacturer', 'product'];
const interfaceFiles = ['bInterfaceClass', 'bInterfaceSubClass', 'bInterfaceProtocol'];
/** AMD's security processor and dummy function. Their slot is a part of the CPU, whose functions have nothing in common. */
const processorClasses = /^0x(1080|1300)/;

type Readings = ReadonlyMap<string, Attributes>;

export const linkName = (folder: string, name: string): Promise<string | null> =>
  readlink(join(folder, name)).then(basename, (error: unknown) => unlessAbsent(error) ?? null);

const namesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(unlessAbsent)) ?? [];

/** `pci.ids` has a line for each vendor and class, followed by indented ones for its products or subclasses. */
const lookUp = (ids: string, key: string, subKey: string): string[] => {
  const [, name, lines = ''] = new RegExp(`^${key}  (.*)((?:\n[\t#].*)*)`, 'm').exec(ids) ?? [];
  return [name, new RegExp(`^\t${subKey}  (.*)`, 'm').exec(lines)?.[1]].filter((text) => text !== undefined);
};

const barBytesOf = (resources: string): number =>
  resources
    .split('\t', barsPerFunction)
    .map((line) => line.split(' ').map(Number))
    .reduce((sum, [first = 0, last = 0]) => sum + (last > first ? last - first + 1 : 0), 0);

/** Bits 16 to 21 hold the width, less one. */
const iommuBitsOf = (capabilities: string): number =>
  ((Number.parseInt(capabilities.slice(-6), 16) >> 16) & 0x3f) + 1;

const slotOf = (address: string): string => address.slice(0, -2);
const isBehindBridge = (folder: string): boolean => isPciAddress(basename(dirname(folder)));
const busMatesOf = async (folder: string): Promise<string[]> =>
  (await namesIn(dirname(folder))).filter(isPciAddress).sort();

/** The functions of its card. On the root bus and in AMD's CPUs, unrelated devices share a slot. */
const cardOf = (folder: string, onBus: readonly string[], readings: Readings): string[] => {
  const slot = onBus.filter((name) => slotOf(name) === slotOf(basename(folder)));
  const classOf = (name: string): string => readings.get(join(dirname(folder), name))?.values.class ?? '';
  if (!isBehindBridge(folder) || slot.some((name) => processorClasses.test(classOf(name)))) return [];
  return slot.filter((name) => !classOf(name).startsWith(`0x${pciBridgeClass}`));
};

const readPci = async (folder: string, readings: Readings, ids: string): Promise<FoundDevice | undefined> => {
  const { values = {}, hungAt } = readings.get(folder) ?? {};
  const [vendor = '', product = '', code = ''] = [values.vendor, values.device, values.class].map((hex) =>
    hex?.slice(2),
  );
  if (code.startsWith(pciBridgeClass) || (!hungAt && !(vendor && product && code))) return undefined;
  const kind =
    code && (lookUp(ids, `C ${code.slice(0, 2)}`, code.slice(2, 4)).at(-1) ?? `Class ${code.slice(0, 4)}`);
  const group = await linkName(folder, 'iommu_group');
  const members = await namesIn(join(folder, 'iommu_group/devices'));
  const onBus = await busMatesOf(folder);
  const attributes = await namesIn(folder);
  const address = basename(folder);
  const siblings = cardOf(folder, onBus, readings).filter(
    (name) => name !== address && !members.includes(name),
  );
  // Linux gives the first function the method "bus" before it has found the others. With them, that method always fails.
  const needsBus = values.reset_method === 'bus' && onBus.length > 1;
  // So without any method of the first function, Linux forbids a reset of this bus, as for some cards that it would break.
  const allowsBusReset = (await namesIn(join(dirname(folder), onBus[0] ?? address))).includes('reset');
  const capabilities = values['iommu/intel-iommu/cap'];
  return {
    address,
    id: `${vendor}:${product}`,
    description: [kind, product && lookUp(ids, vendor, product).join(' ')].filter(Boolean).join(': '),
    classes: [code],
    driver: await linkName(folder, 'driver'),
    iommuGroup: group === null ? null : Number(group),
    ...(hungAt && { hungAt }),
    pci: {
      hasOwnReset: attributes.includes('reset') && !needsBus,
      hasOwnBus:
        isBehindBridge(folder) &&
        allowsBusReset &&
        onBus.every((name) => members.includes(name) || siblings.includes(name)),
      siblings,
      lacksBusMethod:
        address === onBus[0] && Boolean(values.reset_method) && !values.reset_method?.includes('bus'),
      usesSriov: attributes.includes('physfn') || Number(values.sriov_numvfs) > 0,
      isBootDisplay: values.boot_vga === '1',
      barBytes: barBytesOf(values.resource ?? ''),
      ...(capabilities && { iommuBits: iommuBitsOf(capabilities) }),
    },
  };
};

const interfacesOf = async (folder: string): Promise<string[]> =>
  (await namesIn(folder)).filter((name) => name.startsWith(`${basename(folder)}:`));

const readUsb = async (
  folder: string,
  readings: Readings,
  interfaces: readonly string[],
): Promise<FoundDevice | undefined> => {
  const { values = {}, hungAt } = readings.get(folder) ?? {};
  const { idVendor = '', idProduct = '', dev: node = '', serial } = values;
  if (values.bDeviceClass === usbHubClass || (!hungAt && !(idVendor && idProduct && node))) return undefined;
  return {
    address: basename(folder),
    id: `${idVendor}:${idProduct}`,
    ...(serial && { serial }),
    // The device chooses this text.
    description: [values.manufacturer, values.product].join(' ').replace(/\p{C}/gu, '').trim(),
    classes: interfaces.map((name) => interfaceFiles.map((file) => values[join(name, file)]).join('')),
    driver: interfaces[0] ? await linkName(join(folder, interfaces[0]), 'driver') : null,
    iommuGroup: null,
    ...(hungAt && { hungAt }),
    usb: { controller: folder.split('/').findLast(isPciAddress), node },
  };
};

/** With `addresses`: only those and their groups, without the names of PCI products. `root` has sys/ and dev/. */
export const findDevices = async (addresses?: readonly string[], root = '/'): Promise<FoundDevice[]> => {
  const [pci, usb] = [join(root, 'sys/bus/pci/devices'), join(root, 'sys/bus/usb/devices')];
  const wanted = new Set(addresses);
  for (const address of addresses ?? [])
    for (const member of await namesIn(join(pci, address, 'iommu_group/devices'))) wanted.add(member);
  const isWanted = (folder: string): boolean => !addresses || wanted.has(basename(folder));
  const slots = new Set([...wanted].map(slotOf));
  // The class of each function in the slot tells whether that is a card.
  const functions = (await linkTargets(pci)).filter(
    (folder) => !addresses || slots.has(slotOf(basename(folder))),
  );
  const files = new Map(functions.map((folder) => [folder, isWanted(folder) ? pciFiles : ['class']]));
  const ports = new Map<string, string[]>();
  for (const folder of (await linkTargets(usb)).filter(isWanted)) {
    if (!isUsbPort(basename(folder))) continue;
    const interfaces = await interfacesOf(folder);
    ports.set(folder, interfaces);
    files.set(folder, [
      ...usbFiles,
      ...interfaces.flatMap((name) => interfaceFiles.map((file) => join(name, file))),
    ]);
  }
  const readings = await attributesOf(files);
  // Without this optional file, devices have only numbers.
  const ids = addresses ? '' : await readFile(join(root, 'usr/share/misc/pci.ids'), 'utf8').catch(() => '');
  const hostUseOf = await readHostUses(root);
  const denial = await access(join(root, 'sys/bus/pci/drivers_probe'), constants.W_OK).catch(
    () => 'needs an agent that runs as root, and can write to /sys',
  );
  const read = async (folder: string): Promise<FoundDevice[]> => {
    const interfaces = ports.get(folder);
    const device = await (interfaces
      ? readUsb(folder, readings, interfaces)
      : readPci(folder, readings, ids));
    return device ? [{ ...device, hostUse: denial || (await hostUseOf(folder)) }] : [];
  };
  return (await Promise.all([...files.keys()].filter(isWanted).map(read))).flat();
};
