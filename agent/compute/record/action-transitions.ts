/**
 * How each accepted request changes a server's record. Pure. A request sets what is wanted and the task, and the
 * server's host does the work and clears the task.
 */

import { MiB } from '../../../proto/units.ts';
import type { Hardware } from '../../hypervisor/port.ts';
import { disksOf, hasLocalDisks, originOf, rootOf } from './disks.ts';
import { endTask, failTask, failUnlessDetaching, openRequestFor } from './outcomes.ts';
import type { DiskOrigin, OwnDisk, Server, ServerDisk } from './server.ts';

/** Gives the same ids each time that a change is tried. */
export type NewId = (old: Pick<ServerDisk, 'id'>) => string;

const detaching = (disk: ServerDisk): ServerDisk => ({ ...disk, state: 'detaching' });

/** The server as it is with its own disks and without saved memory, also after a rescue or shelving that failed. */
export const withoutMode = (server: Server): Server => ({
  ...server,
  ...(server.disks && { disks: withoutRescue(server) }),
  mode: undefined,
});

const powerRequests = {
  start: { taskState: 'powering-on', wanted: 'running' },
  stop: { taskState: 'powering-off', wanted: 'stopped' },
  powerOff: { taskState: 'cutting_power', wanted: 'stopped' },
  rebootSoft: { taskState: 'rebooting', wanted: 'running' },
  rebootHard: { taskState: 'rebooting_hard', wanted: 'running' },
  pause: { taskState: 'pausing', wanted: 'paused' },
  unpause: { taskState: 'unpausing', wanted: 'running' },
} as const satisfies Record<string, Partial<Server>>;

export type PowerRequest = keyof typeof powerRequests;

/** A hard reboot or a power-off completes a task that wanted the same state, and makes any other fail. */
export const beginPower = (server: Server, name: PowerRequest): Server => {
  const request = powerRequests[name];
  const why = `${name === 'powerOff' ? 'A power-off' : 'A hard reboot'} interrupted it.`;
  const free = server.wanted === request.wanted ? server : endTask(failTask(server, why));
  return { ...withoutMode(free), ...request };
};

/** A volume that is on its way in or out is not the server's to delete. */
export const beginDelete = (server: Server): Server => {
  if (server.wanted === 'deleted') return server;
  const why = 'The server was deleted before this was done.';
  const spared = (disk: ServerDisk): ServerDisk =>
    disk.storage === 'volume' && (disk.state === 'detaching' || openRequestFor(server, `attach:${disk.id}`))
      ? { ...disk, deleteOnTermination: false }
      : disk;
  return {
    ...endTask(failTask(failUnlessDetaching(server, why), why)),
    ...(server.disks && { disks: server.disks.map(spared) }),
    wanted: 'deleted',
    taskState: 'deleting',
  };
};

/** Each old disk stays until its replacement exists. A stopped server stays stopped. */
export const beginRebuild = (
  server: Server,
  root: DiskOrigin,
  keepsEphemeral: boolean,
  newId: NewId,
): Server => {
  const renew = (disk: ServerDisk): ServerDisk[] => {
    if (
      disk.storage === 'volume' ||
      disk.state === 'detaching' ||
      (disk.role === 'ephemeral' && keepsEphemeral)
    )
      return [disk];
    if (disk.role === 'rescue') return [detaching(disk)];
    const origin = disk.role === 'root' ? root : ({ kind: 'blank' } as const);
    const next: ServerDisk = { ...disk, id: newId(disk), origin, state: 'attaching' };
    // An attaching disk is left from a failed rebuild. It goes first, because a rewind returns to the disk after the new one.
    return disk.state === 'attaching' ? [detaching(disk), next] : [next, detaching(disk)];
  };
  const wanted = server.vmState === 'stopped' ? 'stopped' : 'running';
  return {
    ...server,
    disks: disksOf(server).flatMap(renew),
    wanted,
    mode: undefined,
    isHalfRewound: undefined,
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

export const beginUnrescue = (server: Server): Server => ({
  ...withoutMode(server),
  wanted: 'running',
  taskState: 'unrescuing',
});

export const beginSuspend = (server: Server): Server => ({
  ...server,
  job: { kind: 'suspend' },
  taskState: 'suspending',
});

export const beginResume = (server: Server): Server => ({
  ...server,
  job: { kind: 'resume' },
  taskState: 'resuming',
});

/** Puts a replicated copy in the place of each local disk. */
export const replicatedDisks = (server: Server, newId: NewId): ServerDisk[] =>
  disksOf(server).flatMap((disk) => {
    if (disk.storage !== 'local' || disk.state !== 'attached') return [disk];
    const origin = { kind: 'disk', diskId: disk.id } as const;
    return [{ ...disk, id: newId(disk), storage: 'replicated', origin, state: 'attaching' }, detaching(disk)];
  });

/** Local disks become replicated ones, so that any host can run the server later. */
export const beginShelve = (server: Server, newId: NewId): Server => ({
  ...server,
  disks: replicatedDisks(server, newId),
  wanted: 'stopped',
  mode: 'shelved',
  taskState: 'shelving',
  job: { kind: 'offload' },
});
