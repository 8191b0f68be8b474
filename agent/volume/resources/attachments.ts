/** A volume has at most one attachment, which is part of its record. */
import { ShoalError } from '../../../proto/error.ts';
import { newUuid } from '../../../proto/ids.ts';
import type { Transaction } from '../../table/transaction/port.ts';
import type { Context } from '../context.ts';
import { volumes } from '../model/collections.ts';
import { jobs } from '../model/jobs.ts';
import { requireDisk } from '../model/status.ts';
import type { Attachment, VolumeRecord } from '../records.ts';

type Fields = Partial<Attachment> & Pick<Attachment, 'owner'>;

export const newAttachment = (tx: Transaction, fields: Fields): Attachment => ({
  id: newUuid(),
  status: 'reserved',
  serverId: null,
  hostName: null,
  device: null,
  isReadOnly: false,
  deleteOnTermination: false,
  createdAtMs: tx.nowMs,
  attachedAtMs: null,
  ...fields,
});

export const changeAttachment = async (
  tx: Transaction,
  volume: VolumeRecord,
  attachment: Attachment,
  changes: Partial<Attachment> = {},
): Promise<Attachment> => {
  const next = { ...attachment, ...changes };
  const saved = {
    ...next,
    attachedAtMs: next.attachedAtMs ?? (next.status === 'attached' ? tx.nowMs : null),
  };
  await volumes.save(tx, { ...volume, attachment: saved });
  return saved;
};

/** Throws BAD_REQUEST unless the volume is available. */
export const addAttachment = async (
  tx: Transaction,
  volume: VolumeRecord,
  fields: Fields,
): Promise<Attachment> => {
  requireDisk(volume, false, 'be attached');
  const isReadOnly = Boolean(volume.isReadOnly || fields.isReadOnly);
  return changeAttachment(tx, volume, newAttachment(tx, { ...fields, isReadOnly }));
};

/** `isForced` also clears a status that an administrator has set. */
export const dropAttachment = async (
  tx: Transaction,
  volume: VolumeRecord,
  isForced = false,
): Promise<VolumeRecord> => {
  const clearsState =
    isForced && volume.diskId !== null && volume.state !== 'backing-up' && !(await jobs.get(tx, volume.id));
  return volumes.save(tx, { ...volume, attachment: null, state: clearsState ? null : volume.state });
};

/** Otherwise a client could free a volume that a guest still writes to. */
export const requireClientOwned = ({ id, attachment }: VolumeRecord): void => {
  if (!attachment || attachment.owner === 'client') return;
  const remedy =
    attachment.owner === 'compute'
      ? `is attached to server ${attachment.serverId}. Detach it through the Compute API.`
      : `is exported on host ${attachment.hostName}. Stop "shoal volume serve" there.`;
  throw new ShoalError('CONFLICT', `Volume ${id} ${remedy}`);
};

export const exportWriterPrefix = 'serve-';

/** The id under which the attachment writes to the disk. */
export const writerIdOf = ({ owner, id, serverId }: Attachment): string =>
  owner === 'export' ? exportWriterPrefix + id : (serverId ?? id);

/** Ends the claim of a writer that does not have the volume any more, also on a dead host. */
export const evictFormerWriter = async (
  { store, disks }: Pick<Context, 'store' | 'disks'>,
  volumeId: string,
  diskId: string,
): Promise<void> => {
  const writer = (await disks.get(diskId))?.writer;
  if (!writer) return;
  const attachment = (await volumes.get(store.reader(), volumeId))?.attachment;
  if (!attachment || attachment.owner === 'client' || writerIdOf(attachment) !== writer.id)
    await disks.detach(diskId, writer.id);
};
