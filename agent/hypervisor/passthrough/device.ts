/** A host's PCI and USB devices, and which of them may be passed to a machine. Pure. */

/** What tells a device from another that has taken its address. */
export interface DeviceIdentity {
  readonly address: string;
  /** Vendor and product. */
  readonly id: string;
  readonly serial?: string | undefined;
}

/** A USB device, or the PCI functions of a card and all others in their IOMMU groups. */
export interface PassedDevice {
  /** Flavors ask for it by this name, which equal devices share. */
  readonly name: string;
  readonly functions: readonly DeviceIdentity[];
}

export interface FoundDevice extends DeviceIdentity {
  readonly description: string;
  /** In hex: class, subclass and protocol. A USB device has one for each interface. */
  readonly classes: readonly string[];
  readonly driver: string | null;
  readonly iommuGroup: number | null;
  /** Why the host cannot give it away, as in "has the host's disk sda". */
  readonly hostUse?: string | undefined;
  /** The file in sysfs that does not answer. The other fields may then be incomplete. */
  readonly hungAt?: string;
  readonly pci?: {
    readonly hasOwnReset: boolean;
    /** Its card and group are alone behind a bridge, so a machine that has them all can reset that bus. */
    readonly hasOwnBus: boolean;
    /** The functions of its card that are in other IOMMU groups. */
    readonly siblings?: readonly string[];
    /** Linux names its methods, and a reset of the bus is not among them. It lists that only for the first function. */
    readonly lacksBusMethod?: boolean;
    readonly isBootDisplay?: boolean;
    /** The width of the addresses that its IOMMU can map. Only Intel's can be narrower than the CPU. */
    readonly iommuBits?: number;
    readonly usesSriov: boolean;
    readonly barBytes: number;
  };
  readonly usb?: {
    /** The PCI address. */
    readonly controller: string | undefined;
    /** `MAJOR:MINOR`. It changes each time that the device is plugged in. */
    readonly node: string;
  };
}

/** The host's buses. The simulator brings its own. */
export interface DeviceBuses {
  /** With `addresses`, it may leave out all but those and their groups. */
  find(addresses?: readonly string[]): Promise<FoundDevice[]>;
  /** Resets the functions of a new offer once, and leaves them with the host. Throws CONFLICT or TIMEOUT. */
  tryReset(functions: readonly FoundDevice[]): Promise<void>;
  /** Returns a device that no machine uses to the host's own driver. */
  giveBack(device: FoundDevice): Promise<void>;
}

export const busOf = (address: string): 'pci' | 'usb' => (address.includes(':') ? 'pci' : 'usb');

export const addressesOf = (devices: readonly PassedDevice[]): string[] =>
  devices.flatMap(({ functions }) => functions.map(({ address }) => address));

/** A Coral TPU has the first id until its firmware is loaded, and then the second. */
const coralIds = ['1a6e:089a', '18d1:9302'];

export const isSameDevice = (a: DeviceIdentity, b: DeviceIdentity): boolean =>
  a.address === b.address &&
  ((a.id === b.id && a.serial === b.serial) || [a, b].every(({ id }) => coralIds.includes(id)));

export const hasFunction = ({ functions }: PassedDevice, wanted: DeviceIdentity): boolean =>
  functions.some((own) => isSameDevice(own, wanted));

export const groupOf = (device: FoundDevice, all: readonly FoundDevice[]): FoundDevice[] =>
  device.iommuGroup === null ? [device] : all.filter(({ iommuGroup }) => iommuGroup === device.iommuGroup);

/** What is offered together: its card, the IOMMU groups of the card's functions, and so on. */
export const unitOf = (device: FoundDevice, all: readonly FoundDevice[]): FoundDevice[] => {
  const unit = new Set([device]);
  for (const member of unit) {
    const siblings = all.filter(({ address }) => member.pci?.siblings?.includes(address));
    for (const other of [...groupOf(member, all), ...siblings]) unit.add(other);
  }
  return all.filter((other) => unit.has(other));
};

/** PCI: network, wireless and InfiniBand. USB: ECM, EEM, NCM, MBIM, and the three codes of RNDIS. */
const networkClasses = { pci: /^(02|0d|0c06)/, usb: /^(020[6cde]|0202ff|e00103|ef04)/ };
/** Host and ISA bridges, the IOMMU and the SMBus. */
const chipsetClasses = /^(06|0806|0c05)/;

/** NVIDIA's NVSwitch calls itself a bridge. The GPUs of an HGX board need it in their guest. */
const isNvSwitch = ({ id, classes }: FoundDevice): boolean =>
  id.startsWith('10de:') && classes[0] === '068000';

/** `together` has the addresses that the same machine gets. */
const ownObstacleOf = (device: FoundDevice, together: readonly string[]): string | undefined => {
  const { address, classes, hostUse, hungAt, iommuGroup, pci } = device;
  if (hungAt) return `does not answer: reading its file ${hungAt} hangs`;
  // A frozen guest's card would go on sending while the server runs on another host.
  if (classes.some((code) => networkClasses[busOf(address)].test(code))) return 'is a network card';
  if (hostUse || !pci) return hostUse;
  if (classes.some((code) => chipsetClasses.test(code)) && !isNvSwitch(device))
    return "is part of the host's chipset";
  if (iommuGroup === null) return 'has no IOMMU group: turn the IOMMU on in the firmware and the kernel';
  if (pci.usesSriov) return 'uses SR-IOV';
  if (pci.hasOwnReset) return undefined;
  if (!pci.hasOwnBus) return 'cannot be reset between servers';
  const missing = pci.siblings?.find((sibling) => !together.includes(sibling));
  return missing && `cannot be reset without ${missing}: withdraw it and offer it again`;
};

const placeholderDrivers = ['vfio-pci', 'pci-stub'];
const usbDfuClass = 'fe0102';

/** These often fail, but not always. So they keep a device from a new offer, and an existing one goes on. */
const riskOf = ({ classes: [code = ''], driver, pci }: FoundDevice): string | undefined => {
  if (!pci)
    return code === usbDfuClass
      ? 'is in DFU mode, and will change its id: offer its USB controller'
      : undefined;
  if (pci.isBootDisplay) return "is the host's boot display: choose another one in the firmware";
  const isGpu = code.startsWith('03') || /^(nvidia|amdgpu)/.test(driver ?? '');
  return isGpu && driver && !placeholderDrivers.includes(driver)
    ? `is in use by the host's driver ${driver}, which may never let go: keep that from loading`
    : undefined;
};

const firstObstacle = (
  device: FoundDevice,
  others: readonly FoundDevice[],
  judge: (device: FoundDevice) => string | undefined,
): string | undefined => {
  const unfit = [device, ...others].find((each) => judge(each));
  if (!unfit) return undefined;
  const place = unfit.iommuGroup === device.iommuGroup ? 'in its IOMMU group' : 'of the same card';
  return `${unfit === device ? 'it' : `${unfit.address} ${place}`} ${judge(unfit)}`;
};

/** Why it cannot be part of a new offer. */
export const obstacleOf = (device: FoundDevice, all: readonly FoundDevice[]): string | undefined => {
  const unit = unitOf(device, all);
  const together = unit.map(({ address }) => address);
  return (
    firstObstacle(device, unit, (each) => ownObstacleOf(each, together)) ??
    firstObstacle(device, unit, riskOf)
  );
};

/** Addresses and groups change with the hardware, the firmware and the kernel. An offer of 0.11.0 may have part of a card. */
export const whyUnusable = (passed: PassedDevice, all: readonly FoundDevice[]): string | undefined => {
  const together = addressesOf([passed]);
  for (const wanted of passed.functions) {
    const found = all.find(({ address }) => address === wanted.address);
    if (!found) return `there is no device at ${wanted.address}`;
    if (!found.hungAt && !isSameDevice(found, wanted))
      return `another device (${found.id}) is at ${wanted.address} now`;
    const group = groupOf(found, all);
    const added = group.find((other) => !together.includes(other.address));
    if (added) return `${added.address} has joined its IOMMU group`;
    const why = firstObstacle(found, group, (each) => ownObstacleOf(each, together));
    if (why) return why;
  }
  return undefined;
};
