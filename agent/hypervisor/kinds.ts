/** What every host knows about each driver without loading it. */
import type { DriverName } from './port.ts';

interface Kind {
  /** As `os-hypervisors` and error messages name it. */
  readonly title: string;
  /** The values of an image's `hypervisor_type` that it boots. */
  readonly imageTypes: readonly string[];
  /** It manages another host, which has its own capacity and networks. */
  readonly isRemote?: true;
}

/** In order of preference. Nova used the type `xen` for XenServer too. */
export const kinds: Readonly<Record<DriverName, Kind>> = {
  qemu: { title: 'QEMU', imageTypes: ['qemu', 'kvm'] },
  lxc: { title: 'LXC', imageTypes: ['lxc'] },
  uml: { title: 'UML', imageTypes: ['uml'] },
  xen: { title: 'Xen', imageTypes: ['xen'] },
  xenserver: { title: 'XenServer', imageTypes: ['xenserver', 'xcp-ng', 'xapi', 'xen'], isRemote: true },
  esx: { title: 'VMware ESXi', imageTypes: ['vmware', 'esx', 'esxi'], isRemote: true },
  hyperv: { title: 'Hyper-V', imageTypes: ['hyperv', 'hyper-v'], isRemote: true },
};

export const driverNames = Object.keys(kinds) as readonly DriverName[];

/** A record without a driver is QEMU's, as all records of formats 1 and 2 are. */
export const isRemote = (driver: DriverName = 'qemu'): boolean => kinds[driver].isRemote ?? false;

/** Whether the driver's CPUs and memory are other than those that the agent's own kernel sees. */
export const hasOwnRoom = (driver: DriverName | undefined): boolean => driver === 'xen' || isRemote(driver);

/** The driver behind a name in a host's vitals, where QEMU's name also tells its accelerator. */
export const driverNameOf = (shown: string): DriverName =>
  driverNames.find((name) => name === shown) ?? 'qemu';
