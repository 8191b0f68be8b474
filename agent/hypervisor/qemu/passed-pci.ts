/** QEMU's options for the host's PCI functions that a machine gets. No disk or NIC moves for them. Pure. */
import { ShoalError } from '../../../proto/error.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import { addressBitsMax, type CpuOffer, hugePagesFeature } from '../cpu.ts';
import type { FoundDevice } from '../passthrough/device.ts';
import type { Hardware } from '../port.ts';
import { sharedSlotPlace } from './shared-slot.ts';

/** On q35's root bus, after the display and the two bridges. */
const firstPortSlot = 4;
/** What OVMF sets aside for 64-bit BARs by default. SeaBIOS sizes its window by itself. */
const defaultWindowBytes = 32 * GiB;

/** QEMU's default, which emulated CPUs have. OVMF also stops here without pages of 1 GiB. */
const plainAddressBits = 40;

/** What the guest's CPU is told. Firmware puts BARs at the very top, where the IOMMU must still be able to map them. */
export const offerForPci = (offer: CpuOffer, functions: readonly FoundDevice[]): CpuOffer =>
  offer.addressBits
    ? {
        ...offer,
        addressBits: Math.min(offer.addressBits, ...functions.flatMap(({ pci }) => pci?.iommuBits ?? [])),
      }
    : offer;

const cardsOf = (functions: readonly FoundDevice[]): FoundDevice[][] => [
  ...Map.groupBy(functions, ({ address }) => address.split('.')[0]).values(),
];
const barBytesOf = (functions: readonly FoundDevice[]): number =>
  functions.reduce((sum, { pci }) => sum + (pci?.barBytes ?? 0), 0);
const powerOfTwo = (bytes: number): number => 2 ** Math.ceil(Math.log2(bytes));

interface AddressSpace {
  readonly offer: Pick<CpuOffer, 'addressBits' | 'features'>;
  readonly memoryMiB: number;
}

/** Throws CONFLICT if the BARs do not fit above the memory. The guest would start, and lack the device. */
const windowArguments = (
  functions: readonly FoundDevice[],
  isUefi: boolean,
  space?: AddressSpace,
): string[] => {
  const { addressBits = plainAddressBits, features = [] } = space?.offer ?? {};
  const bits = Math.min(
    addressBits,
    isUefi && !features.includes(hugePagesFeature) ? plainAddressBits : addressBitsMax,
  );
  // Up to 2 GiB of the first 4 are no memory.
  const memoryEnd = (space?.memoryMiB ?? 0) * MiB + 2 * GiB;
  const barBytes = barBytesOf(functions);
  // A BAR is aligned to its size, so twice their sum always holds them all. So does a block for each card, with room for emulated devices.
  const blockBytes = cardsOf(functions).reduce((sum, card) => sum + powerOfTwo(barBytesOf(card) + GiB), 0);
  const windowBytes = [2 * barBytes, blockBytes]
    .map((bytes) => Math.max(defaultWindowBytes, powerOfTwo(bytes)))
    // OVMF aligns the window to its size.
    .find((bytes) => (Math.ceil(memoryEnd / bytes) + 1) * bytes <= 2 ** bits);
  if (isUefi ? !windowBytes : memoryEnd + barBytes > 2 ** bits)
    throw new ShoalError(
      'CONFLICT',
      `Cannot use the PCI devices: their ${Math.ceil(barBytes / GiB)} GiB of BARs and the server's memory do not fit into the ${bits} address bits that this host can give`,
    );
  return isUefi && windowBytes && windowBytes > defaultWindowBytes
    ? ['-fw_cfg', `name=opt/ovmf/X-PciMmio64Mb,string=${windowBytes / MiB}`]
    : [];
};

/** The functions of one card stay together, as the drivers of GPUs expect. */
export const passedPciArguments = (
  functions: readonly FoundDevice[],
  { chipset, firmware }: Hardware = {},
  space?: AddressSpace,
): string[] => {
  if (functions.length === 0) return [];
  const isExpress = chipset === 'q35';
  const cards = cardsOf(functions);
  const bridges = isExpress
    ? cards.map(
        (_, at) =>
          `pcie-root-port,id=passed${at},bus=pcie.0,addr=${(firstPortSlot + at).toString(16)},chassis=2,slot=${at},hotplug=off`,
      )
    : [`pci-bridge,id=passed,chassis_nr=2,shpc=off,${sharedSlotPlace('passedPci')}`];
  const devices = cards.flatMap((card, at) => {
    const slot = isExpress ? `bus=passed${at},addr=0` : `bus=passed,addr=${(at + 1).toString(16)}`;
    const sharing = card.length > 1 ? ',multifunction=on' : '';
    return card.map(({ address }, number) => `vfio-pci,host=${address},${slot}.${number}${sharing}`);
  });
  return [
    ...[...bridges, ...devices].flatMap((device) => ['-device', device]),
    ...windowArguments(functions, Boolean(firmware), space),
  ];
};
