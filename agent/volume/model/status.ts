/** The status of a volume as Cinder shows it, and the checks on it. */

import type { SnapshotRef } from '../../disk/port.ts';
import { invalidSnapshot, invalidVolume } from '../errors.ts';
import type { SnapshotRecord, VolumeRecord } from '../records.ts';

export const statusOf = ({ state, attachment, transfer }: VolumeRecord): string => {
  if (state !== null) return state;
  if (transfer) return 'awaiting-transfer';
  if (!attachment) return 'available';
  return attachment.status === 'attached' ? 'in-use' : attachment.status;
};

/** Throws BAD_REQUEST in any other status. `action` follows "to". */
export const requireStatus = (volume: VolumeRecord, allowed: readonly string[], action: string): void => {
  const status = statusOf(volume);
  if (!allowed.includes(status))
    throw invalidVolume(
      `Volume ${volume.id} status must be ${allowed.join(' or ')} to ${action}, but the current status is ${status}.`,
    );
};

/** An attached volume is accepted only with `isInUseAllowed`. Returns the id of its disk. */
export const requireDisk = (volume: VolumeRecord, isInUseAllowed: boolean, action: string): string => {
  requireStatus(volume, isInUseAllowed ? ['available', 'in-use'] : ['available'], action);
  if (volume.diskId === null) throw invalidVolume(`Volume ${volume.id} has no data.`);
  return volume.diskId;
};

export const requireSnapshotRef = ({ id, status, ref }: SnapshotRecord): SnapshotRef => {
  if (status !== 'available' || !ref)
    throw invalidSnapshot(`Snapshot ${id} status must be available, but the current status is ${status}.`);
  return ref;
};
