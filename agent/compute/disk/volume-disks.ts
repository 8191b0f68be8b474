/** Block Storage volumes as entries of a server's list of disks. Pure. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import type { Caller, Volume } from '../../volume/port.ts';
import type { ServerDisk, VolumeDisk } from '../host/description.ts';
import { disksPerServerMax } from '../limits.ts';
import type { Server } from '../records.ts';

export const volumesOf = ({ disks = [] }: Pick<Server, 'disks'>): VolumeDisk[] =>
  disks.filter((disk) => disk.storage === 'volume');

export const findVolume = (server: Pick<Server, 'disks'>, volumeId: string): VolumeDisk | undefined =>
  volumesOf(server).find((disk) => disk.volumeId === volumeId);

/** For background work, after the request's own caller was checked. */
export const trustedCaller = ({ projectId, userId }: Pick<Server, 'projectId' | 'userId'>): Caller => ({
  projectId,
  userId,
  isAdmin: true,
});

/** Cinder answers an exceeded quota with 413, Nova with 403. */
export const asNovaQuotaError = (thrown: unknown): never => {
  throw hasCode(thrown, 'TOO_LARGE') ? new ShoalError('FORBIDDEN', thrown.message) : thrown;
};

export const checkDiskCount = (count: number): void => {
  if (count > disksPerServerMax)
    throw new ShoalError('FORBIDDEN', `A server can have at most ${disksPerServerMax} disks.`);
};

/**
 * The name that a Linux guest is likely to choose: the first that is free. As with Nova's libvirt driver, a name in
 * the request has no effect. A guest finds a volume reliably by its serial number.
 */
const freeDevice = (disks: readonly ServerDisk[]): string => {
  const named = volumesOf({ disks }).map(({ device }) => device);
  const free = [...'abcdefghijklmnopqrstuvwxyz']
    .map((letter) => `/dev/vd${letter}`)
    .filter((name) => !named.includes(name));
  return free[disks.filter(({ storage, state }) => storage !== 'volume' && state !== 'kept').length] ?? '';
};

export interface VolumeOptions {
  readonly role: 'root' | 'data';
  readonly deleteOnTermination: boolean;
  readonly tag?: string | undefined;
}

/** A root volume goes first, any other last. */
export const withVolume = (
  disks: readonly ServerDisk[],
  volume: Volume,
  attachmentId: string,
  { role, deleteOnTermination, tag }: VolumeOptions,
): ServerDisk[] => {
  checkDiskCount(disks.length + 1);
  const disk: VolumeDisk = {
    id: volume.diskId,
    role,
    storage: 'volume',
    state: 'attaching',
    sizeBytes: volume.sizeGib * GiB,
    volumeId: volume.id,
    attachmentId,
    device: role === 'root' ? '/dev/vda' : freeDevice(disks),
    deleteOnTermination,
    isReadOnly: volume.isReadOnly,
    ...(tag !== undefined && { tag }),
  };
  return role === 'root' ? [disk, ...disks] : [...disks, disk];
};
