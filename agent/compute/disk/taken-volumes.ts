/**
 * Volumes that a forced detach has taken from a server. Block Storage alone says who has a volume, and the server's record
 * may lag behind. So the host asks around each opening of a volume, and at each look at the server.
 */

import { ShoalError } from '../../../proto/error.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { failRequest } from '../record/outcomes.ts';
import type { Server, ServerDisk, VolumeDisk } from '../record/server.ts';
import { volumesOf } from '../record/volume-disks.ts';
import type { VolumeAttachments } from './volume-reports.ts';

interface Parts {
  readonly attachments: Pick<VolumeAttachments, 'isHeld'>;
}

/** Throws CONFLICT for a root volume. A server starts without a data volume at the next look, so that error is retryable. */
export const requireHeld = async (
  { attachments }: Parts,
  server: Pick<Server, 'id'>,
  disk: ServerDisk,
): Promise<void> => {
  if (disk.storage !== 'volume' || (await attachments.isHeld(server, disk))) return;
  throw new ShoalError(
    disk.role === 'root' ? 'CONFLICT' : 'BUSY',
    `Volume ${disk.volumeId} was detached from server ${server.id} by force.`,
  );
};

/** A volume whose record cannot be read counts as held: nothing is ended on a guess. */
export const takenVolumesOf = async (
  { runtime, attachments }: Parts & { readonly runtime: Runtime },
  server: Server,
): Promise<VolumeDisk[]> => {
  const disks = volumesOf(server);
  const held = await Promise.all(
    disks.map((disk) =>
      attachments.isHeld(server, disk).catch(reportUnexpected(runtime, 'read who holds a volume')),
    ),
  );
  return disks.filter((_, index) => held[index] === false);
};

/** Its host then removes the volume like any that is detached. A root volume stays listed, and the server cannot start. */
export const withoutTaken = (server: Server, attachmentId: string): Server => {
  const isTaken = (disk: ServerDisk): boolean =>
    disk.storage === 'volume' && disk.role !== 'root' && disk.attachmentId === attachmentId;
  const taken = server.disks?.find(isTaken);
  if (!server.disks || !taken) return server;
  const why = 'The volume is no longer reserved for the server.';
  const left = (disk: ServerDisk): ServerDisk[] =>
    server.host === null ? [] : [{ ...disk, state: 'detaching' }];
  return {
    ...failRequest(server, `attach:${taken.id}`, why),
    disks: server.disks.flatMap((disk) => (isTaken(disk) ? left(disk) : [disk])),
  };
};
