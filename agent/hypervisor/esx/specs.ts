/**
 * The configuration of a VM and its devices, with fields in the order of the vSphere API's schema. The defaults are
 * PVSCSI and vmxnet3, because cloud kernels such as Debian's have those drivers and neither LSI Logic nor e1000.
 */
import { KiB } from '../../../proto/units.ts';
import type { Hardware } from '../port.ts';
import type { Identity, NewMachine, RemoteNic } from '../remote/remote-host.ts';
import type { Fields } from './soap.ts';

/** In a machine's folder on the datastore. */
export const files = {
  disk: 'root.vmdk',
  extent: 'root-flat.vmdk',
  configDrive: 'config.iso',
  console: 'console.log',
} as const;

const sectorBytes = 512;
const connectable = { startConnected: true, allowGuestControl: false, connected: true };

export const controllerTypeOf = ({ diskBus }: Hardware): string =>
  diskBus === 'sata' ? 'VirtualAHCIController' : 'ParaVirtualSCSIController';

const nicTypes: Readonly<Record<string, string>> = { e1000: 'VirtualE1000', e1000e: 'VirtualE1000e' };

/** New devices have negative keys, which the host replaces. */
export const add = (device: Fields): Fields => ({ operation: 'add', device });

/** `folder` is a datastore path, here and below. */
export const vmSpec = (
  machine: Identity,
  folder: string,
  { vcpus, memoryMiB, hardware }: NewMachine,
): Fields => ({
  name: machine.name,
  uuid: machine.id,
  instanceUuid: machine.token,
  guestId: 'other3xLinux64Guest',
  annotation: `Server ${machine.id}, managed by shoal`,
  files: { vmPathName: `${folder}/${machine.name}.vmx` },
  numCPUs: vcpus,
  memoryMB: memoryMiB,
  deviceChange: add({
    $type: controllerTypeOf(hardware),
    key: -1,
    busNumber: 0,
    sharedBus: hardware.diskBus === 'sata' ? undefined : 'noSharing',
  }),
  // Otherwise the second start waits for someone to say what becomes of the console log.
  extraConfig: { key: 'answer.msg.serial.file.open', value: { $type: 'xsd:string', $text: 'Append' } },
  firmware: hardware.firmware === 'uefi' ? 'efi' : 'bios',
});

/** VMFS takes a disk as this text and a raw extent. It cannot run the sparse VMDK formats that qemu-img writes. */
export const diskDescriptor = (sizeBytes: number): string => {
  const [sectors, heads, sectorsPerTrack] = [sizeBytes / sectorBytes, 255, 63];
  return `# Disk DescriptorFile
version=1
encoding="UTF-8"
CID=fffffffe
parentCID=ffffffff
createType="vmfs"

# Extent description
RW ${sectors} VMFS "${files.extent}"

# The Disk Data Base
#DDB

ddb.adapterType = "lsilogic"
ddb.geometry.cylinders = "${Math.max(1, Math.floor(sectors / heads / sectorsPerTrack))}"
ddb.geometry.heads = "${heads}"
ddb.geometry.sectors = "${sectorsPerTrack}"
ddb.virtualHWVersion = "11"
`;
};

export const diskDevice = (
  folder: string,
  key: number,
  controllerKey: number,
  sizeBytes: number,
): Fields => ({
  $type: 'VirtualDisk',
  key,
  deviceInfo: { label: 'Hard disk 1', summary: 'Root disk' },
  backing: {
    $type: 'VirtualDiskFlatVer2BackingInfo',
    fileName: `${folder}/${files.disk}`,
    diskMode: 'persistent',
  },
  controllerKey,
  unitNumber: 0,
  capacityInKB: Math.ceil(sizeBytes / KiB),
});

export const cdromDevice = (folder: string, controllerKey: number): Fields => ({
  $type: 'VirtualCdrom',
  key: -2,
  backing: { $type: 'VirtualCdromIsoBackingInfo', fileName: `${folder}/${files.configDrive}` },
  connectable,
  controllerKey,
  unitNumber: 0,
});

export const serialDevice = (folder: string): Fields => ({
  $type: 'VirtualSerialPort',
  key: -3,
  backing: { $type: 'VirtualSerialPortFileBackingInfo', fileName: `${folder}/${files.console}` },
  connectable,
  yieldOnPoll: true,
});

export const nicDevice = (nic: RemoteNic, index: number, { nicModel = 'vmxnet3' }: Hardware): Fields => ({
  $type: nicTypes[nicModel] ?? 'VirtualVmxnet3',
  key: -10 - index,
  backing: { $type: 'VirtualEthernetCardNetworkBackingInfo', deviceName: nic.network },
  connectable,
  addressType: 'manual',
  macAddress: nic.macAddress,
});
