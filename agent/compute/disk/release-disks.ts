/** Gives back the storage of a deleted server. Any host may do it, any number of times. */
import { hasCode } from '../../../proto/error.ts';
import type { DiskCatalog } from '../../volume/disk/port.ts';
import type { Volumes } from '../../volume/port.ts';
import type { Server } from '../records.ts';
import { findVolume, trustedCaller, volumesOf } from './volume-disks.ts';

export interface StorageParts {
  readonly volumes: Volumes;
  readonly disks: Pick<DiskCatalog, 'delete' | 'detach'>;
}

export const releaseDisks = async ({ volumes, disks }: StorageParts, server: Server): Promise<void> => {
  // A server that never had a list of disks has at most reservations, which the sweeper frees.
  if (!server.disks) return;
  // Its host may be dead, or cut off with the guest still writing.
  for (const { id } of volumesOf(server)) await disks.detach(id, server.id);
  for (const { volumeId, deleteOnTermination } of await volumes.attachments.ofServer(server.id)) {
    const wanted = findVolume(server, volumeId)?.deleteOnTermination ?? deleteOnTermination;
    if (wanted === deleteOnTermination) continue;
    await volumes.attachments
      .reserve(trustedCaller(server), volumeId, { serverId: server.id, deleteOnTermination: wanted })
      .catch((thrown: unknown) => {
        // Another host has finished the same deletion.
        if (!hasCode(thrown, 'NOT_FOUND', 'BAD_REQUEST')) throw thrown;
      });
  }
  await volumes.attachments.terminate(server.id);
  for (const { id, storage } of server.disks) if (storage === 'replicated') await disks.delete(id);
};
