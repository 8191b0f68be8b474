/**
 * The changes that a move makes to a server's record. Pure. Each is applied by compare-and-set, so of a hand-over,
 * an abort and a failover that race, exactly one happens.
 */
import { GiB, MiB } from '../../../proto/units.ts';
import { disksOf, failsOver } from './disks.ts';
import { endTask, failRequest, failTask } from './outcomes.ts';
import type { DiskOrigin, Flavor, Move, OwnDisk, Server, ServerDisk, TaskState, VmState } from './server.ts';
import { failed } from './server-state.ts';

type NewMove = Omit<Move, 'source' | 'epoch' | 'phase'>;

/** Every change of host must use this. */
export const nextEpoch = ({ epoch, reservedEpoch = 0 }: Server): number => Math.max(epoch, reservedEpoch) + 1;

export const vmStateFor = ({ wanted }: Server): VmState =>
  wanted === 'running' ? 'active' : wanted === 'paused' ? 'paused' : 'stopped';

const taskOf = ({ kind, outcome }: NewMove): TaskState => {
  if (kind === 'cold') return outcome === 'reverted' ? 'resize_reverting' : 'resize_migrating';
  return kind === 'live' ? 'migrating' : 'rebuild_spawning';
};

export const beginMove = (server: Server, move: NewMove): Server => {
  const epoch = nextEpoch(server);
  return {
    ...server,
    move: { ...move, source: server.host ?? '', epoch, phase: 'preparing' },
    reservedEpoch: epoch,
    taskState: taskOf(move),
  };
};

export const inPhase = (server: Server, phase: Move['phase']): Server =>
  server.move ? { ...server, move: { ...server.move, phase } } : server;

/** Whether the source is still the server's host. */
export const isLeaving = ({ move }: Server): boolean =>
  move?.phase === 'preparing' || move?.phase === 'copying';

/** Ends a move where it stands. If a resize has happened, the disks that were kept for a revert go. */
export const endMove = (server: Server): Server => {
  const { move } = server;
  if (!move) return server;
  const isReplaced = ({ id, state }: ServerDisk): boolean =>
    state === 'kept' &&
    (move.resize?.from.disks.some((disk) => disk.id === id && disk.state !== 'kept') ?? false);
  return {
    ...server,
    ...(server.disks && {
      disks: server.disks.map((disk) => (isReplaced(disk) ? { ...disk, state: 'detaching' } : disk)),
    }),
    move: undefined,
    vmState: server.vmState === 'resized' ? vmStateFor(server) : server.vmState,
    taskState: server.wanted === 'deleted' ? server.taskState : null,
  };
};

/**
 * Ends a move before its hand-over. A revert that fails leaves the server waiting for another decision, and an
 * evacuation gives it back the task or the ERROR that it had.
 */
export const abortMove = (seen: Server, reason: string): Server => {
  const { move } = seen;
  if (move?.kind === 'evacuation')
    return {
      ...endMove(failRequest(seen, 'evacuation', reason)),
      ...(move.wasInError && { vmState: 'error' }),
      taskState: move.interruptedTask ?? null,
    };
  const server = failTask(seen, reason);
  if (move?.outcome !== 'reverted' || server.wanted === 'deleted') return endMove(server);
  const { outcome: _, ...rest } = reversed(server, move);
  return { ...server, move: { ...rest, epoch: server.epoch, phase: 'verifying' }, taskState: null };
};

const reversed = (server: Server, move: Move): Move => ({
  ...move,
  source: move.target ?? server.host ?? '',
  target: move.source,
  ...(move.resize && { resize: { from: move.resize.to, to: move.resize.from } }),
});

export const beginRevert = (server: Server, move: Move): Server =>
  beginMove(server, { ...reversed(server, move), outcome: 'reverted' });

/** The disks that a flavor changes are replaced, by a larger copy or a new swap disk, and kept for a revert. */
export const resizedDisks = (server: Server, flavor: Flavor, newId: () => string): ServerDisk[] => {
  const disks = disksOf(server);
  const rootBytes = flavor.diskGiB * GiB;
  const isSwapChanged = flavor.swapMiB !== server.flavor.swapMiB;
  const resized = disks.flatMap((disk): ServerDisk[] => {
    if (disk.storage === 'volume' || disk.state !== 'attached') return [disk];
    const kept = { ...disk, state: 'kept' } as const;
    if (disk.role === 'swap' && isSwapChanged) return [kept];
    if (disk.role !== 'root' || disk.sizeBytes >= rootBytes) return [disk];
    const origin = { kind: 'disk', diskId: disk.id } as const;
    return [{ ...disk, id: newId(), origin, sizeBytes: rootBytes, state: 'attaching' }, kept];
  });
  if (!isSwapChanged || flavor.swapMiB === 0) return resized;
  const storage = disks.some((disk) => disk.storage === 'local') ? 'local' : 'replicated';
  const swap = { id: newId(), role: 'swap', storage, origin: { kind: 'blank' }, state: 'attaching' } as const;
  return [...resized, { ...swap, sizeBytes: flavor.swapMiB * MiB }];
};

/**
 * Gives the server the flavor and own disks of one side of a resize, and deletes the own disks that this side lacks.
 * A resize does not change volumes, so those stay as they are now, in the order that this side knew.
 */
const onSide = (server: Server, side: NonNullable<Move['resize']>['to']): Server => {
  const current = disksOf(server);
  const listed = side.disks.flatMap((disk) =>
    disk.storage === 'volume' || disk.state === 'detaching'
      ? current.filter(({ id }) => id === disk.id)
      : disk,
  );
  const others = current
    .filter(({ id }) => !listed.some((disk) => disk.id === id))
    .map((disk): ServerDisk => (disk.storage === 'volume' ? disk : { ...disk, state: 'detaching' }));
  return { ...server, flavor: side.flavor, disks: [...listed, ...others] };
};

/** Puts the server in ERROR. One that could not start with a new flavor gets the old one back, with which it can. */
export const failedInMove = (server: Server, message: string, nowMs: number, code?: number): Server => {
  const { move } = server;
  const error = failed(server, message, nowMs, code);
  const isResizing = move?.resize && move.phase === 'arriving' && move.outcome !== 'reverted';
  return endMove(isResizing ? onSide(error, move.resize.from) : error);
};

/** Makes the target the server's host. */
export const handOver = (server: Server, leaseTerm: number | undefined): Server => {
  const { move } = server;
  if (!move) return server;
  return {
    ...inPhase(move.resize ? onSide(server, move.resize.to) : server, 'arriving'),
    host: move.target,
    epoch: move.epoch,
    leaseTerm,
    taskState: server.taskState === 'resize_migrating' ? 'resize_finish' : server.taskState,
  };
};

/** The new host runs the machine, or keeps it stopped as wanted. */
export const arrived = (server: Server): Server => {
  if (server.move?.kind === 'cold' && !server.move.outcome)
    return { ...inPhase(server, 'verifying'), vmState: 'resized', taskState: null };
  // The evacuation has done any task that it interrupted, except for a job. Offloading follows its task.
  const hasJobLeft = server.job !== undefined && server.job.kind !== 'offload';
  return {
    ...endMove(server),
    vmState: server.vmState === 'error' ? 'error' : vmStateFor(server),
    taskState: (hasJobLeft && server.move?.interruptedTask) || null,
  };
};

/** Ends any other move. One that had not left the host has failed. A task that was leading out of ERROR still does. */
export const beginEvacuation = (
  seen: Server,
  id: number,
  target: string | null,
  wasInError = isEvacuating(seen) && seen.move?.wasInError,
): Server => {
  const { move } = seen;
  const isRecovering = seen.vmState === 'error' && seen.taskState !== null && !move;
  const server: Server = isRecovering ? { ...seen, vmState: vmStateFor(seen), fault: null } : seen;
  const interruptedTask = move ? move.interruptedTask : (server.taskState ?? undefined);
  const isAborted = isLeaving(server) && !isEvacuating(server);
  const free = isAborted ? endTask(failTask(server, "The server's host went down.")) : server;
  const ended = isAborted && move?.outcome === 'reverted' ? { ...free, move: reversed(free, move) } : free;
  return beginMove(endMove(ended), {
    id,
    kind: 'evacuation',
    target,
    ...(interruptedTask && { interruptedTask }),
    ...(wasInError && { wasInError }),
  });
};

export const isEvacuating = ({ move }: Server): boolean =>
  move?.kind === 'evacuation' && move.phase === 'preparing';

/** Whether the server should leave its host if that is lost. */
export const isStranded = (server: Server): boolean =>
  server.wanted !== 'deleted' && server.vmState !== 'building' && (isEvacuating(server) || failsOver(server));

/** Whether its machine is certain to be frozen or gone once its host's lease is revoked in this term. */
export const isFenced = ({ leaseTerm = 0 }: Server, revokedTerm: number): boolean => leaseTerm <= revokedTerm;

/** Local disks are lost with the host, so they are made again from their origin. */
export const evacuated = (server: Server, target: string, newId: () => string): Server => {
  const isLost = (origin: DiskOrigin): boolean =>
    origin.kind === 'disk' &&
    disksOf(server).some(({ id, storage }) => id === origin.diskId && storage === 'local');
  const firstOrigin = ({ origin, role }: OwnDisk): DiskOrigin => {
    if (origin.kind !== 'disk') return origin;
    return role === 'root' ? { kind: 'image', imageId: server.image.id } : { kind: 'blank' };
  };
  const disks = disksOf(server).flatMap((disk): ServerDisk[] => {
    if (disk.storage === 'volume') return [disk];
    const remade = (): OwnDisk => ({ ...disk, id: newId(), origin: firstOrigin(disk), state: 'attaching' });
    if (disk.storage === 'local')
      return disk.state === 'kept' || disk.state === 'detaching' ? [] : [remade()];
    // A replicated copy of a local disk may be incomplete.
    return disk.state === 'attaching' && isLost(disk.origin)
      ? [remade(), { ...disk, state: 'detaching' }]
      : [disk];
  });
  // A paused guest's memory is lost too.
  const wanted = server.wanted === 'paused' ? 'stopped' : server.wanted;
  const outcome =
    server.wanted === 'paused' && server.move?.interruptedTask
      ? failTask(server, "The server's host went down.")
      : server;
  const move = server.move && { ...server.move, target, problem: undefined };
  return {
    ...handOver({ ...outcome, move }, undefined),
    disks,
    wanted,
    ...(move?.wasInError && { fault: null }),
  };
};
