/** How a rewind changes a server's record, and which of its disks get which content. Pure. */
import { ShoalError } from '../../../proto/error.ts';
import type { RewindJob } from '../action/job.ts';
import { withoutMode } from '../action/transitions.ts';
import { labelOf } from '../disk/device-names.ts';
import { disksOf, hasLocalDisks, pluggedDisksOf, type ServerDisk } from '../host/description.ts';
import type { Server } from '../records.ts';
import type { DiskContents, SavedServer } from './saved-server.ts';

export interface RewindPlan {
  readonly disks: RewindJob['disks'];
  /** A sentence for each disk that is left as it is. */
  readonly notes: readonly string[];
}

/** Why the server can have no restore points. */
export const localDisksProblem = (server: Server): string | undefined => {
  if (server.driver)
    return `Restore points need replicated disks, which the hypervisor ${server.driver} cannot use`;
  return hasLocalDisks(server)
    ? `Restore points need replicated disks, and the server has local ones. Stop it and run "shoal server convert ${server.id}"`
    : undefined;
};

/** Takes back a rebuild that has failed: each old disk is still there, right after the one that was to replace it. */
export const withoutReplacements = (seen: Server): Server => {
  const server = withoutMode(seen);
  const disks = disksOf(server);
  const replaces = (next: ServerDisk | undefined, old: ServerDisk | undefined): boolean =>
    next?.state === 'attaching' &&
    next.storage !== 'volume' &&
    old?.state === 'detaching' &&
    old.role === next.role;
  const restored = disks.map((disk, place): ServerDisk => {
    if (replaces(disk, disks[place + 1])) return { ...disk, state: 'detaching' };
    return replaces(disks[place - 1], disk) ? { ...disk, state: 'attached' } : disk;
  });
  return { ...server, disks: restored };
};

/** Names a disk across rebuilds and resizes, which replace it. */
const keyOf = (server: Server, disk: ServerDisk): string =>
  disk.storage === 'volume' ? `Volume ${disk.volumeId}` : `The ${labelOf(server, disk)} disk`;

/** Throws CONFLICT unless the root disk can be rewound. */
export const planRewind = (server: Server, saved: SavedServer, contents: DiskContents): RewindPlan => {
  const then = new Map(pluggedDisksOf(saved.record).map((disk) => [keyOf(saved.record, disk), disk]));
  const disks: RewindPlan['disks'][number][] = [];
  const notes: string[] = [];
  for (const disk of pluggedDisksOf(server)) {
    const key = keyOf(server, disk);
    const old = then.get(key);
    const source = old && contents[old.id];
    then.delete(key);
    if (source && old.sizeBytes <= disk.sizeBytes) {
      disks.push({ diskId: disk.id, source });
      continue;
    }
    const why = source ? 'was larger at that point' : 'is not part of that point';
    if (disk.role === 'root')
      throw new ShoalError(
        'CONFLICT',
        `Cannot rewind server ${server.id}: its root disk ${why}${source ? '. Resize it, or make a new server from the point' : ''}`,
      );
    notes.push(`${key} ${why}, and is left as it is.`);
  }
  for (const [key, { role }] of then)
    if (role === 'data') notes.push(`${key} is no longer attached, and is left as it is.`);
  return { disks, notes };
};

/** Until the job is done the server is wanted stopped, so that no host starts it with only some disks rewound. */
export const beginRewind = (
  server: Server,
  job: Omit<RewindJob, 'kind' | 'wanted'>,
  nowMs: number,
): Server => ({
  ...server,
  job: { kind: 'rewind', ...job, wanted: server.vmState === 'stopped' ? 'stopped' : 'running' },
  wanted: 'stopped',
  taskState: 'rebuilding',
  rewoundAtMs: nowMs,
});

/** Whether the content of its disks is being replaced, so that they do not belong together now. */
export const isReplacingDisks = (server: Server): boolean =>
  server.job?.kind === 'rewind' ||
  server.job?.kind === 'reimage' ||
  server.isHalfRewound === true ||
  disksOf(server).some(({ role, state }) => state === 'attaching' && role !== 'data' && role !== 'rescue');
