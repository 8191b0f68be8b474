/** A host's PCI and USB devices as a list that a test can change. */
import type { DeviceBuses, FoundDevice } from '../../agent/hypervisor/passthrough/device.ts';

/** A GPU and its audio function, in the group that has the number of their bus. */
export const fakeGpu = (bus: number): FoundDevice[] =>
  ['030000', '040300'].map((code, number) => ({
    address: `0000:0${bus}:00.${number}`,
    id: `10de:268${number}`,
    description: 'GPU',
    classes: [code],
    driver: null,
    iommuGroup: bus,
    pci: { hasOwnReset: false, hasOwnBus: true, usesSriov: false, barBytes: 0 },
  }));

export const fakeBuses = (found: readonly FoundDevice[] = []): DeviceBuses => ({
  find: async () => [...found],
  tryReset: async () => {},
  giveBack: async () => {},
});
