/** How rebuild, rescue, suspend and shelve change a server's record. Pure. All throw CONFLICT in the wrong state. */

import { ShoalError } from '../../../proto/error.ts';
import { MiB } from '../../../proto/units.ts';
import { originOf } from '../hardware.ts';
import {
  type DiskOrigin,
  disksOf,
  hasLocalDisks,
  hasPendingDisks,
  type OwnDisk,
  type ServerDisk,
} from '../host/description.ts';
import type { Hardware } from '../hypervisor/port.ts';
import type { Server, VmState } from '../records.ts';
import { requireState } from '../server/server-state.ts';
import { rootOf } from './job-files.ts';

/** Gives the same ids each time that a change is tried. */
export type NewId = (old: Pick<ServerDisk, 'id'>) => string;

export const requireSettled = (server: Server, action: string, from: readonly VmState[]): void => {
  requireState(server, action, from);
  if (server.launchedAtMs === null)
    throw new ShoalError('CONFLICT', `Cannot '${action}' instance ${server.id}: it has never run`);
  if (hasPendingDisks(server) && server.vmState !== 'error')
    throw new ShoalError(
      'CONFLICT',
      `Cannot '${action}' instance ${server.id} while its disks are being changed`,
    );
};

const detaching = (disk: ServerDisk): ServerDisk => ({ ...disk, state: 'detaching' });

/** Each old disk stays until its replacement exists. A stopped server stays stopped. */
export const beginRebuild = (
  server: Server,
  root: DiskOrigin,
  keepsEphemeral: boolean,
  newId: NewId,
): Server => {
  requireSettled(server, 'rebuild', ['active', 'stopped', 'error']);
  const renew = (disk: ServerDisk): ServerDisk[] => {
    if (
      disk.storage === 'volume' ||
      disk.state === 'detaching' ||
      (disk.role === 'ephemeral' && keepsEphemeral)
    )
      return [disk];
    if (disk.role === 'rescue') return [detaching(disk)];
    const origin = disk.role === 'root' ? root : ({ kind: 'blank' } as const);
    return [{ ...disk, id: newId(disk), origin, state: 'attaching' }, detaching(disk)];
  };
  const wanted = server.vmState === 'stopped' ? 'stopped' : 'running';
  return {
    ...server,
    disks: disksOf(server).flatMap(renew),
    wanted,
    mode: undefined,
    taskState: 'rebuilding',
  };
};

/** The server boots from the rescue image, and sees its own disks after it. */
export const beginRescue = (
  server: Server,
  imageId: string,
  rescueHardware: Hardware | undefined,
  newId: NewId,
): Server => {
  requireSettled(server, 'rescue', ['active', 'stopped', 'error']);
  const rescue: OwnDisk = {
    id: newId(rootOf(server)),
    role: 'rescue',
    storage: hasLocalDisks(server) ? 'local' : 'replicated',
    origin: originOf(imageId, rescueHardware),
    sizeBytes: MiB,
    state: 'attaching',
  };
  return {
    ...server,
    disks: [rescue, ...withoutRescue(server)],
    wanted: 'running',
    mode: 'rescued',
    rescueHardware,
    taskState: 'rescuing',
  };
};

const withoutRescue = (server: Server): ServerDisk[] =>
  disksOf(server).map((disk) => (disk.role === 'rescue' ? detaching(disk) : disk));

export const beginUnrescue = (server: Server): Server => {
  requireState(server, 'unrescue', ['rescued']);
  return {
    ...server,
    disks: withoutRescue(server),
    wanted: 'running',
    mode: undefined,
    taskState: 'unrescuing',
  };
};

export const beginSuspend = (server: Server): Server => {
  requireSettled(server, 'suspend', ['active']);
  return { ...server, job: { kind: 'suspend' }, taskState: 'suspending' };
};

export const beginResume = (server: Server): Server => {
  requireState(server, 'resume', ['suspended']);
  return { ...server, job: { kind: 'resume' }, taskState: 'resuming' };
};

/** Local disks become replicated ones, so that any host can run the server later. The caller checks the state. */
export const beginShelve = (server: Server, newId: NewId): Server => {
  const replicate = (disk: ServerDisk): ServerDisk[] =>
    disk.storage === 'local'
      ? [
          {
            ...disk,
            id: newId(disk),
            storage: 'replicated',
            origin: { kind: 'disk', diskId: disk.id },
            state: 'attaching',
          },
          detaching(disk),
        ]
      : [disk];
  const disks = disksOf(server).flatMap(replicate);
  return {
    ...server,
    disks,
    wanted: 'stopped',
    mode: 'shelved',
    taskState: 'shelving',
    job: { kind: 'offload' },
  };
};
