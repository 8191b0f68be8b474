/** Grows a server's root disk, on its host. Any step may be repeated, also by the server's next host. */
import { ShoalError } from '../../../proto/error.ts';
import { withGrownRoot } from '../disk/root-growth.ts';
import { provideReplicated } from '../machine/disk-specs.ts';
import type { DiskParts } from '../machine/machine-disks.ts';
import type { ServerQuota } from '../quota/server-quota.ts';
import { changeServer, isStillHere } from '../record/change-server.ts';
import { rootOf } from '../record/disks.ts';
import type { GrowJob } from '../record/job.ts';
import type { Server } from '../record/server.ts';

export interface GrowParts extends DiskParts {
  readonly serverQuota: Pick<ServerQuota, 'resize'>;
}

/** A disk cannot shrink, so it grows last: it is never larger than its record and its quota say. */
export const runGrowJob = async (
  parts: GrowParts,
  server: Server,
  { flavor }: GrowJob,
  signal: AbortSignal,
): Promise<Partial<Server>> => {
  // Until the job began, the server was idle, and a repair of the ledger may have taken the larger size back.
  await parts.serverQuota.resize(server, flavor);
  const after = await changeServer(
    parts.records,
    server,
    (now) => isStillHere(server)(now) && now.job?.kind === 'grow' && now.tasksEnded === server.tasksEnded,
    (now) => withGrownRoot(now, flavor),
  );
  if (!after) throw new ShoalError('ABORTED', `This host no longer changes server ${server.id}`);
  const root = rootOf(after);
  const sizeBytes = await provideReplicated(parts, after, root, { signal });
  if (await parts.hypervisor.definition(server.id))
    await parts.hypervisor.growDisk(server.id, root.id, sizeBytes);
  return {};
};
