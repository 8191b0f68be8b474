/** What this host has to give away, and what of it is given: for claims and for the vitals that others place by. */

import { availableParallelism, loadavg, totalmem } from 'node:os';
import { MiB } from '../../../proto/units.ts';
import { featuresOf } from '../../hypervisor/features.ts';
import { driverNameOf, hasOwnRoom, isRemote, kinds } from '../../hypervisor/kinds.ts';
import type { DriverName, Hypervisor, MachineDriver, Refusal } from '../../hypervisor/port.ts';
import type { DriverOffer, Vitals } from '../../membership/port.ts';
import type { Capacity, Claims, Room } from './claims.ts';
import type { DiskSpace } from './disk-space.ts';

export interface RoomSettings {
  /** Virtual CPUs per real one: most machines idle. Default 4. */
  readonly vcpuRatio?: number;
  /** Machine memory per real memory, after the reserve. Above 1 the host may swap. Default 1. */
  readonly memoryRatio?: number;
  /** Memory for the agent and the system. Default 1024. */
  readonly reservedMemoryMiB?: number;
  /** Disk promised per real disk: layers grow only as they are written. Default 1. */
  readonly diskRatio?: number;
}

export const measureRoom = (disk: DiskSpace, settings: RoomSettings): Room => {
  const memoryMiB = Math.max(0, totalmem() / MiB - (settings.reservedMemoryMiB ?? 1024));
  return {
    vcpus: Math.floor(availableParallelism() * (settings.vcpuRatio ?? 4)),
    memoryMiB: Math.floor(memoryMiB * (settings.memoryRatio ?? 1)),
    diskGiB: disk.capacityGiB(),
  };
};

const noRoom: Room = { vcpus: 0, memoryMiB: 0, diskGiB: 0 };

type Host = (Pick<Hypervisor, 'name' | 'drivers'> & Partial<Pick<Hypervisor, 'capabilities'>>) | Refusal;

const driversOf = (host: Host): [DriverName, MachineDriver][] => [
  ...(('drivers' in host && host.drivers) || []),
];

/** What a driver may give away. `local` measures this host. */
export const capacityOf = (
  host: Host,
  local: () => Room,
  { vcpuRatio = 4 }: RoomSettings,
  name: DriverName = 'qemu',
): Capacity => {
  const driver = 'drivers' in host ? host.drivers?.get(name) : undefined;
  if (!driver?.remoteStatus) return driver ? local() : noRoom;
  const { room, problem } = driver.remoteStatus();
  if (!room || problem) return noRoom;
  return {
    ...room,
    vcpus: Math.floor(room.vcpus * vcpuRatio),
    diskGiB: room.diskGiB ?? local().diskGiB,
    ...(isRemote(name) && { vcpusMax: room.vcpus }),
  };
};

/** For `shoal health`. */
export const driverFindings = (host: Host, claims: Claims): string[] => {
  const drivers = new Map(driversOf(host));
  const stranded = Map.groupBy(claims.list(), ({ driver = 'qemu' }) => driver);
  return [
    ...[...drivers].flatMap(([name, driver]) => {
      const problem = driver.remoteStatus?.().problem;
      return problem ? `It cannot use its ${kinds[name].title} host: ${problem}` : [];
    }),
    ...[...stranded].flatMap(([name, { length }]) =>
      drivers.has(name) ? [] : `It has no ${kinds[name].title} driver, which ${length} of its servers need`,
    ),
  ];
};

const offerOf = (
  claims: Claims,
  name: DriverName,
  driver: MachineDriver,
  capacity: (name: DriverName) => Capacity,
): DriverOffer => {
  const [offer, status] = [{ name, features: featuresOf(driver) }, driver.remoteStatus?.()];
  if (!status) return offer;
  const isReady = status.room !== undefined && !status.problem;
  const { vcpusMax, ...total } = capacity(name);
  return { ...offer, remote: { total, claimed: claims.total(name), isReady, ...(vcpusMax && { vcpusMax }) } };
};

export type ComputeVitals = Omit<Vitals, 'atMs' | 'storageUsedBytes' | 'storageFreeBytes'>;

/** Of QEMU, only the features that depend on the host's packages. */
const qemuOfferOf = (host: Host): DriverOffer[] => {
  const qemu = 'refusal' in host ? undefined : host.drivers ? host.drivers.get('qemu') : host;
  const features = qemu?.capabilities?.hardware;
  return features ? [{ name: 'qemu', features: [...features] }] : [];
};

/** `capacity` is this host's own, and counts only if machines can run here. */
export const vitalsOf = (
  claims: Claims,
  capacity: Room,
  host: Host,
  remoteCapacity: (name: DriverName) => Capacity = () => noRoom,
): ComputeVitals => {
  const claimed = claims.total();
  const drivers = driversOf(host);
  const names = 'name' in host ? [...new Set([host.name, ...drivers.map(([, { name }]) => name)])] : [];
  const total = names.some((name) => !hasOwnRoom(driverNameOf(name))) ? capacity : noRoom;
  const offers = [
    ...drivers.flatMap(([name, driver]) =>
      name === 'qemu' ? [] : offerOf(claims, name, driver, remoteCapacity),
    ),
    ...qemuOfferOf(host),
  ];
  return {
    vcpusTotal: total.vcpus,
    vcpusClaimed: claimed.vcpus,
    memoryTotalMiB: total.memoryMiB,
    memoryClaimedMiB: claimed.memoryMiB,
    diskTotalGiB: total.diskGiB,
    diskClaimedGiB: claimed.diskGiB,
    machines: claims.list().length,
    load: loadavg()[0] ?? 0,
    hypervisors: names,
    computeRefusal: 'refusal' in host ? host.refusal : null,
    ...(offers.length > 0 && { drivers: offers }),
  };
};
