/** The rules for a machine's device lists, shared by all drivers. Pure. */
import { ShoalError } from '../../proto/error.ts';
import type { Capabilities, Device, Disk, FileSystem, MachineDefinition, Nic } from './port.ts';

type DeviceLists = Pick<MachineDefinition, 'id' | 'disks' | 'nics'>;

export const isNic = (device: Device): device is Nic => 'link' in device;

export const devicesOf = (machine: DeviceLists): Device[] => [...machine.disks, ...machine.nics];

export const findDevice = (machine: DeviceLists, deviceId: string): Device | undefined =>
  devicesOf(machine).find(({ id }) => id === deviceId);

/** With those that the guest does not see. */
export const allDisksOf = ({
  disks,
  keptDisks = [],
}: Pick<MachineDefinition, 'disks' | 'keptDisks'>): Disk[] => [...disks, ...keptDisks];

export const isLocal = ({ source }: Disk): boolean => source.kind !== 'nbd';

export const withDevice = <T extends DeviceLists>(machine: T, device: Device): T =>
  isNic(device)
    ? { ...machine, nics: [...machine.nics, device] }
    : { ...machine, disks: [...machine.disks, device] };

/** Throws CONFLICT for the boot disk. */
export const withoutDevice = <T extends DeviceLists>(machine: T, deviceId: string): T => {
  if (machine.disks[0]?.id === deviceId)
    throw new ShoalError('CONFLICT', `Cannot detach the boot disk of machine ${machine.id}`);
  const stays = ({ id }: Device): boolean => id !== deviceId;
  return { ...machine, disks: machine.disks.filter(stays), nics: machine.nics.filter(stays) };
};

const kindOf = (device: Device): Capabilities['hotPlug'][number] =>
  isNic(device) ? device.link.kind : device.source.kind;

/** Throws CONFLICT unless the driver can run these devices, and add `hotPlugged` while the machine runs. */
export const checkDevices = (capabilities: Capabilities, machine: DeviceLists, hotPlugged?: Device): void => {
  const refuse = (reason: string): never => {
    throw new ShoalError('CONFLICT', `Cannot set up the devices of machine ${machine.id}: ${reason}`);
  };
  const devices = devicesOf(machine);
  const supported = [...capabilities.diskSources, ...capabilities.nicLinks];
  for (const device of devices) {
    if (!/^[a-z0-9-]{1,64}$/i.test(device.id))
      refuse(`${JSON.stringify(device.id)} is not a valid device id`);
    if (findDevice(machine, device.id) !== device) refuse(`two devices have the id ${device.id}`);
    if (!supported.includes(kindOf(device))) refuse(`this host does not support ${kindOf(device)} devices`);
  }
  if (devices.length > capabilities.devicesMax)
    refuse(`the limit is ${capabilities.devicesMax} disks and NICs`);
  if (new Set(machine.nics.map(kindOf)).size > 1) refuse('user-mode NICs cannot be mixed with other NICs');
  if (hotPlugged && !capabilities.hotPlug.includes(kindOf(hotPlugged)))
    refuse(`stop it first to attach a device of kind ${kindOf(hotPlugged)}`);
};

export const portlessNicId = 'default';

/** The NIC of a server that has no network port, as all servers of format 1 do. */
export const defaultUserNic = (macAddress: string, hostName: string): Nic => ({
  id: portlessNicId,
  macAddress,
  mtu: 1500,
  link: { kind: 'user', address: '10.0.2.15', cidr: '10.0.2.0/24', gateway: '10.0.2.2', hostName },
});

export const formatCommand = ({ format, label = 'ephemeral0' }: FileSystem): string[] =>
  format === 'swap'
    ? ['/usr/sbin/mkswap']
    : ['/usr/sbin/mke2fs', '-qF', '-t', 'ext4', '-L', label, '-E', 'lazy_itable_init,lazy_journal_init'];
