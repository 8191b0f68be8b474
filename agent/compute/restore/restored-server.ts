/**
 * A server's record as a restored cluster gets it. Pure. The server is being evacuated from `backupHost`, which is on no
 * roster, so failover finds it a host as soon as one has room, and shows why if none has.
 */

import { backupHost } from '../place/server-zone.ts';
import { defaultDiskId, disksOf } from '../record/disks.ts';
import { serialOf } from '../record/guest-identity.ts';
import { abortMove, beginEvacuation, endMove, isLeaving, vmStateFor } from '../record/move-transitions.ts';
import { endTask, failTask, isBusy } from '../record/outcomes.ts';
import type { OwnDisk, Server, ServerDisk, VolumeDisk } from '../record/server.ts';
import { failed } from '../record/server-state.ts';
import { wasRunning } from '../rewind/same-machine.ts';

const interrupted = 'The cloud was restored from a backup.';

export interface ServerSources {
  readonly nowMs: number;
  readonly keepsStopped: boolean;
  hasOwnDisk(diskId: string): boolean;
  /** The volume's disk, if the volume is restored and free for this server. */
  diskOfVolume(volumeId: string): string | undefined;
  newId(): string;
  newMoveId(): number;
}

export interface RestoredServer {
  readonly server: Server;
  /** By the id of each replicated disk to create: the id that its content has in the backup. */
  readonly adopted: ReadonlyMap<string, string>;
  readonly notes: readonly (readonly [kind: 'missing' | 'left out' | 'repaired' | 'changed', text: string])[];
}

const withoutWork = (seen: Server): Server => {
  const moved = isLeaving(seen) ? abortMove(seen, interrupted) : seen;
  const {
    attachingPortIds: _,
    detachingPortIds: __,
    ...server
  } = endMove(endTask(failTask(moved, interrupted)));
  return { ...server, taskState: null, job: undefined, leaseTerm: undefined, openRequests: {} };
};

/** A disk that holds nothing worth keeping is made again. Undefined: it is dropped. */
const remade = (disk: OwnDisk, sources: ServerSources): OwnDisk | undefined => {
  const isNew = disk.state === 'attaching' && disk.origin.kind !== 'disk';
  if (disk.role === 'rescue' || !(isNew || (disk.role === 'swap' && disk.state === 'attached')))
    return undefined;
  const origin = isNew ? disk.origin : ({ kind: 'blank' } as const);
  return {
    ...disk,
    id: sources.newId(),
    serial: serialOf(disk),
    storage: 'replicated',
    state: 'attaching',
    origin,
  };
};

export const restoredServer = (saved: Server, sources: ServerSources): RestoredServer => {
  const notes: RestoredServer['notes'][number][] = [];
  const adopted = new Map<string, string>();
  const lost: string[] = [];
  // The restore evacuates the server anyway. So a saved evacuation is no loss, but a task that it had interrupted is.
  const ended =
    saved.move?.kind === 'evacuation'
      ? { ...endMove(saved), taskState: saved.move.interruptedTask ?? null }
      : saved;
  if (isBusy(ended) || ended.move)
    notes.push(['repaired', `Its ${ended.taskState ?? 'move or job'} was ended.`]);
  const quiet = withoutWork(saved);

  const volume = (disk: VolumeDisk): ServerDisk[] => {
    const id = disk.state === 'detaching' ? undefined : sources.diskOfVolume(disk.volumeId);
    if (id !== undefined) return [{ ...disk, id, state: disk.state === 'kept' ? 'kept' : 'attached' }];
    if (disk.role === 'root') lost.push('root volume');
    else notes.push(['repaired', `Volume ${disk.volumeId} was detached, because it is gone or has moved.`]);
    return [];
  };
  const own = (disk: OwnDisk): ServerDisk[] => {
    if (disk.state === 'detaching' || disk.role === 'rescue') return [];
    // A copy that was not complete, as in a resize or a conversion, is made from its source by growing that.
    const source = [
      disk.id,
      ...(disk.origin.kind === 'disk' && disk.state === 'attaching' ? [disk.origin.diskId] : []),
    ];
    const savedId = source.find(sources.hasOwnDisk);
    if (savedId === undefined) {
      const again = remade(disk, sources);
      if (!again && disk.state !== 'kept') lost.push(`${disk.role} disk`);
      return again ? [again] : [];
    }
    const id = disk.id === defaultDiskId ? sources.newId() : disk.id;
    adopted.set(id, savedId);
    return [
      {
        ...disk,
        id,
        ...(id !== disk.id && { serial: serialOf(disk) }),
        storage: 'replicated',
        state: disk.state === 'kept' ? 'kept' : 'attached',
      },
    ];
  };
  const disks = disksOf(quiet).flatMap((disk) => (disk.storage === 'volume' ? volume(disk) : own(disk)));

  const isForeign = (saved.driver ?? 'qemu') !== 'qemu';
  if (lost.length > 0 || isForeign || (saved.host === null && saved.vmState === 'error' && !saved.mode)) {
    const lack = `The backup lacks its ${isForeign ? `disks on ${saved.driver}` : lost.join(' and ')}.`;
    const bare = { ...quiet, disks: [], host: null, mode: undefined };
    if (saved.vmState === 'error' && saved.host === null)
      return { server: bare, adopted: new Map(), notes: [] };
    return {
      server: failed(bare, lack, sources.nowMs),
      adopted: new Map(),
      notes: [['missing', `${lack} It is in error.`]],
    };
  }
  if (disksOf(saved).some(({ storage }) => storage === 'local'))
    notes.push(['changed', 'Its local disks are now replicated disks.']);
  if (saved.mode === 'rescued') notes.push(['changed', 'It is no longer rescued.']);
  if (saved.mode === 'suspended' || saved.wanted === 'paused')
    notes.push(['left out', 'A backup holds no memory, so it is stopped.']);

  const mode = saved.mode === 'shelved' ? saved.mode : undefined;
  const runs = wasRunning(saved) && !sources.keepsStopped;
  const wanted: Server = {
    ...quiet,
    disks,
    mode,
    rescueHardware: undefined,
    wanted: runs ? 'running' : 'stopped',
  };
  const server = { ...wanted, vmState: saved.vmState === 'error' ? saved.vmState : vmStateFor(wanted) };
  return {
    server: mode
      ? { ...server, host: null }
      : beginEvacuation({ ...server, host: backupHost }, sources.newMoveId(), null),
    adopted,
    notes,
  };
};
