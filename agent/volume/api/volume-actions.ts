/** `POST /volumes/{id}/action`. */
import { ShoalError } from '../../../proto/error.ts';
import { actionBodies as bodies } from '../../../proto/rest/volume/bodies.ts';
import { principalOf } from '../../http/port.ts';
import type { Transaction } from '../../table/transaction/port.ts';
import { invalidInput, invalidVolume } from '../errors.ts';
import { volumes } from '../model/collections.ts';
import { checkImageMetadataSize, withoutItem } from '../model/metadata.ts';
import { requireDisk } from '../model/status.ts';
import type { Attachment, VolumeRecord } from '../records.ts';
import {
  addAttachment,
  changeAttachment,
  dropAttachment,
  evictFormerWriter,
  requireClientOwned,
} from '../resources/attachments.ts';
import { findImage } from '../resources/create-volume.ts';
import {
  deleteVolume,
  extendVolume,
  reimageVolume,
  resetStatus,
  retypeVolume,
  revertVolume,
} from '../resources/volumes.ts';
import { action, type Call, flagOf, requireAdmin, requireVersion } from './call.ts';
import { uploadImage } from './upload-image.ts';

type Work = (tx: Transaction, volume: VolumeRecord) => Promise<unknown>;

const changeVolume = async (call: Call, verb: string, work: Work): Promise<undefined> => {
  await call.change(`volume.${verb}`, call.id, async (tx) =>
    work(tx, await volumes.require(tx, call.caller, call.id)),
  );
};

/** The actions of the old attachment workflow, which keep the books for a client that is not Compute. */
const changeOwnAttachment = (call: Call, verb: string, work: Work): Promise<undefined> =>
  changeVolume(call, verb, (tx, volume) => {
    requireClientOwned(volume);
    return work(tx, volume);
  });

const moveAttachment = (verb: string, from: Attachment['status'], to: Attachment['status']) =>
  action(bodies.none, (call) =>
    changeOwnAttachment(call, verb, (tx, volume) => {
      if (volume.attachment?.status !== from)
        throw invalidVolume(`Volume ${volume.id} must be ${from} for this action.`);
      return changeAttachment(tx, volume, volume.attachment, { status: to });
    }),
  );

const checkAttachmentId = ({ id, attachment }: VolumeRecord, wanted: string | null | undefined): void => {
  if (wanted && attachment && attachment.id !== wanted)
    throw invalidVolume(`Volume ${id} has no attachment ${wanted}.`);
};

/**
 * Frees the volume, and then takes the disk from whoever writes to it. Writers check the volume's record after they have
 * opened the disk, so in this order none of them keeps it. They also check regularly, in case this host dies in between.
 */
const forceDetach = async (
  call: Call,
  attachmentId: string | null | undefined,
  then?: Work,
): Promise<undefined> => {
  const seen = await volumes.require(call.reader, call.caller, call.id);
  checkAttachmentId(seen, attachmentId);
  await changeVolume(call, 'force_detach', async (tx, volume) => {
    if (volume.attachment && volume.attachment.id !== seen.attachment?.id)
      throw new ShoalError('CONFLICT', `Volume ${volume.id} was attached again meanwhile.`);
    const freed = await dropAttachment(tx, volume, true);
    await then?.(tx, freed);
  });
  const { attachment, diskId } = seen;
  if (attachment) await call.tellTaken(attachment);
  if (diskId) await evictFormerWriter(call, seen.id, diskId);
};

const changeImageMetadata = async (
  call: Call,
  next: (old: VolumeRecord['imageMetadata']) => VolumeRecord['imageMetadata'],
) => {
  const { imageMetadata } = await call.change('volume.set_image_metadata', call.id, async (tx) => {
    const volume = await volumes.require(tx, call.caller, call.id);
    return volumes.save(tx, { ...volume, imageMetadata: next(volume.imageMetadata) });
  });
  return imageMetadata;
};

export const volumeActions = {
  'os-extend': action(bodies.extend, (call) =>
    changeVolume(call, 'extend', (tx, volume) =>
      extendVolume(tx, call.caller, volume, {
        sizeGib: Number(call.body.new_size),
        isInUseAllowed: call.version >= 42,
      }),
    ),
  ),
  revert: action(bodies.revert, (call) => {
    requireVersion(call, 40, 'revert');
    return changeVolume(call, 'revert', (tx, volume) =>
      revertVolume(tx, call.caller, volume, call.body.snapshot_id),
    );
  }),
  'os-reimage': action(bodies.reimage, async (call) => {
    requireVersion(call, 68, 'os-reimage');
    const image = await findImage(call.images, principalOf(call), call.body.image_id);
    return changeVolume(call, 'reimage', (tx, volume) => reimageVolume(tx, call.caller, volume, image));
  }),
  'os-retype': action(bodies.retype, (call) =>
    changeVolume(call, 'retype', (tx, volume) => retypeVolume(tx, call.caller, volume, call.body.new_type)),
  ),
  'os-volume_upload_image': action(bodies.upload, uploadImage),
  'os-set_bootable': action(bodies.bootable, async (call) => {
    const isBootable = flagOf(call.body.bootable);
    await changeVolume(call, 'set_bootable', (tx, volume) => volumes.save(tx, { ...volume, isBootable }));
    return { status: 200 };
  }),
  'os-update_readonly_flag': action(bodies.readOnly, (call) =>
    changeVolume(call, 'set_read_only', (tx, volume) => {
      requireDisk(volume, false, 'update the readonly flag');
      return volumes.save(tx, { ...volume, isReadOnly: flagOf(call.body.readonly) });
    }),
  ),

  'os-show_image_metadata': action(bodies.none, async ({ reader, caller, id }) => ({
    status: 200,
    body: { metadata: (await volumes.require(reader, caller, id)).imageMetadata },
  })),
  'os-set_image_metadata': action(bodies.setImageMetadata, async (call) => {
    const metadata = await changeImageMetadata(call, (old) =>
      checkImageMetadataSize({ ...old, ...call.body.metadata }),
    );
    return { status: 200, body: { metadata } };
  }),
  'os-unset_image_metadata': action(bodies.unsetImageMetadata, async (call) => {
    await changeImageMetadata(call, (old) => withoutItem(old, call.body.key, 'Image metadata'));
    return { status: 200 };
  }),

  'os-reserve': action(bodies.none, (call) =>
    changeVolume(call, 'reserve', (tx, volume) =>
      addAttachment(tx, volume, { owner: 'client', status: 'attaching' }),
    ),
  ),
  'os-unreserve': action(bodies.none, (call) =>
    changeOwnAttachment(
      call,
      'unreserve',
      async (tx, volume) => volume.attachment?.attachedAtMs === null && dropAttachment(tx, volume),
    ),
  ),
  'os-attach': action(bodies.attach, (call) => {
    const {
      instance_uuid: serverId = null,
      host_name: hostName = null,
      mountpoint: device,
      mode,
    } = call.body;
    if (!serverId && !hostName) throw invalidInput('An attachment needs an instance_uuid or a host_name.');
    const fields = {
      owner: 'client',
      status: 'attached',
      serverId,
      hostName,
      device,
      isReadOnly: mode === 'ro',
    } as const;
    return changeOwnAttachment(call, 'attach', (tx, volume) =>
      addAttachment(
        tx,
        volume.attachment?.attachedAtMs === null ? { ...volume, attachment: null } : volume,
        fields,
      ),
    );
  }),
  'os-begin_detaching': moveAttachment('begin_detach', 'attached', 'detaching'),
  'os-roll_detaching': moveAttachment('cancel_detach', 'detaching', 'attached'),
  'os-detach': action(bodies.detach, (call) =>
    changeOwnAttachment(call, 'detach', (tx, volume) => {
      checkAttachmentId(volume, call.body?.attachment_id);
      return dropAttachment(tx, volume);
    }),
  ),

  'os-force_detach': action(bodies.detach, (call) => {
    requireAdmin(call, 'force a detachment');
    return forceDetach(call, call.body?.attachment_id);
  }),
  'os-force_delete': action(bodies.none, (call) => {
    requireAdmin(call, 'force a deletion');
    return changeVolume(call, 'delete', (tx, volume) =>
      deleteVolume(tx, call.caller, volume, { force: true }),
    );
  }),
  'os-reset_status': action(bodies.resetVolume, (call) => {
    requireAdmin(call, 'reset a status');
    const { status, attach_status: attachStatus, migration_status: migrationStatus } = call.body;
    if (!status && !attachStatus && !migrationStatus)
      throw invalidInput('Give a status or an attach_status.');
    const reset: Work = async (tx, volume) => status && resetStatus(tx, volume, status);
    return attachStatus ? forceDetach(call, null, reset) : changeVolume(call, 'reset_status', reset);
  }),
};
