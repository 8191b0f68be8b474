/** Giving a volume to another project, which proves its right with a key. */
import { hash, timingSafeEqual } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import { newUuid } from '../../../proto/ids.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import { invalidSnapshot, invalidVolume, notFound } from '../errors.ts';
import { isPossibleId, mayUse, snapshots, volumes } from '../model/collections.ts';
import { isBeingRead } from '../model/jobs.ts';
import { checkVolumeSize } from '../model/quotas.ts';
import { requireDisk, requireStatus } from '../model/status.ts';
import type { Caller } from '../port.ts';
import type { SnapshotRecord, Transfer, VolumeRecord } from '../records.ts';
import { ownSnapshotsOf } from './snapshots.ts';

export type Offered = VolumeRecord & { readonly transfer: Transfer };

export const isOffered = (volume: VolumeRecord): volume is Offered => volume.transfer !== null;

/** Without a caller, of any project. Throws NOT_FOUND. */
export const findTransfer = async (reader: Reader, id: string, caller?: Caller): Promise<Offered> => {
  const [volume] = isPossibleId(id) ? await volumes.find(reader, 'transfer', id) : [];
  if (!volume || !isOffered(volume) || (caller && !mayUse(caller, volume))) throw notFound('Transfer', id);
  return volume;
};

const snapshotsToMove = async (tx: Transaction, volume: Offered): Promise<SnapshotRecord[]> => {
  const found = volume.transfer.withoutSnapshots ? [] : await ownSnapshotsOf(tx, volume);
  const busy = found.find(({ status }) => status !== 'available');
  if (busy) throw invalidSnapshot(`Snapshot ${busy.id} status must be available to transfer its volume.`);
  return found;
};

export const createTransfer = async (
  tx: Transaction,
  volume: VolumeRecord,
  { name, key, withoutSnapshots }: Pick<Transfer, 'name' | 'withoutSnapshots'> & { readonly key: string },
): Promise<Offered> => {
  requireDisk(volume, false, 'be transferred');
  const transfer = {
    id: newUuid(),
    name,
    keyHash: hash('sha256', key),
    withoutSnapshots,
    createdAtMs: tx.nowMs,
  };
  const offered = { ...volume, transfer };
  await snapshotsToMove(tx, offered);
  await volumes.save(tx, offered);
  return offered;
};

export const acceptTransfer = async (
  tx: Transaction,
  caller: Caller,
  id: string,
  key: string,
): Promise<Offered> => {
  const volume = await findTransfer(tx, id);
  if (!timingSafeEqual(hash('sha256', key, 'buffer'), Buffer.from(volume.transfer.keyHash, 'hex')))
    throw new ShoalError('BAD_REQUEST', `Invalid auth key: Attempt to transfer ${id} with invalid auth key.`);
  requireStatus(volume, ['awaiting-transfer'], 'be accepted');
  // The copy would get what the new owner writes before it is made.
  if (volume.diskId && (await isBeingRead(tx, { kind: 'disk', diskId: volume.diskId })))
    throw invalidVolume(
      `Volume ${volume.id} cannot be accepted while a snapshot or clone of it is being created.`,
    );
  await checkVolumeSize(tx, caller.projectId, volume.sizeGib);
  const owner = { projectId: caller.projectId, userId: caller.userId };
  for (const snapshot of await snapshotsToMove(tx, volume))
    await snapshots.save(tx, { ...snapshot, ...owner });
  await volumes.save(tx, { ...volume, ...owner, transfer: null });
  return volume;
};
