/**
 * The changes that a move makes to a server's record. Pure. Each is applied by compare-and-set, so of a hand-over,
 * an abort and a failover that race, exactly one happens.
 */
import { GiB, MiB } from '../../../proto/units.ts';
import { disksOf, failsOver, type Move, type ServerDisk } from '../host/description.ts';
import type { Flavor, Server, TaskState, VmState } from '../records.ts';

export type ServerMove = Move<Flavor>;
type NewMove = Omit<ServerMove, 'source' | 'epoch' | 'phase'>;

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

export const inPhase = (server: Server, phase: ServerMove['phase']): Server =>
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

/** Ends a move before its hand-over. A revert that fails leaves the server waiting for another decision. */
export const abortMove = (server: Server): Server => {
  const { move } = server;
  if (move?.outcome !== 'reverted' || server.wanted === 'deleted') return endMove(server);
  const { outcome: _, ...rest } = reversed(server, move);
  return { ...server, move: { ...rest, epoch: server.epoch, phase: 'verifying' }, taskState: null };
};

const reversed = (server: Server, move: ServerMove): ServerMove => ({
  ...move,
  source: move.target ?? server.host ?? '',
  target: move.source,
  ...(move.resize && { resize: { from: move.resize.to, to: move.resize.from } }),
});

export const beginRevert = (server: Server, move: ServerMove): Server =>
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

/** Makes the target the server's host. Disks that the other side of a resize lacks are deleted. */
export const handOver = (server: Server, leaseTerm: number | undefined): Server => {
  const { move } = server;
  if (!move) return server;
  const after = move.resize?.to;
  const dropped = disksOf(server)
    .filter(({ id }) => !after?.disks.some((disk) => disk.id === id))
    .map((disk) => ({ ...disk, state: 'detaching' }) as const);
  return {
    ...inPhase(server, 'arriving'),
    ...(after && { flavor: after.flavor, disks: [...after.disks, ...dropped] }),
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
  return { ...endMove(server), vmState: server.vmState === 'error' ? 'error' : vmStateFor(server) };
};

/** Ends any other move. */
export const beginEvacuation = (server: Server, id: number, target: string | null): Server =>
  beginMove(endMove(isLeaving(server) ? abortMove(server) : server), { id, kind: 'evacuation', target });

export const isEvacuating = ({ move }: Server): boolean =>
  move?.kind === 'evacuation' && move.phase === 'preparing';

/** Whether the server should leave its host if that is lost. */
export const isStranded = (server: Server): boolean =>
  server.wanted !== 'deleted' && server.vmState !== 'building' && (isEvacuating(server) || failsOver(server));

/** Whether its machine is certain to be frozen or gone once its host's lease is revoked in this term. */
export const isFenced = ({ leaseTerm = 0 }: Server, revokedTerm: number): boolean => leaseTerm <= revokedTerm;

/** Local disks are lost with the host, so they are made again from their origin. */
export const evacuated = (server: Server, target: string, newId: () => string): Server => {
  const disks = disksOf(server).flatMap((disk): ServerDisk[] => {
    if (disk.storage !== 'local') return [disk];
    if (disk.state === 'kept' || disk.state === 'detaching') return [];
    const origin =
      disk.origin.kind === 'disk' ? ({ kind: 'image', imageId: server.image.id } as const) : disk.origin;
    return [{ ...disk, id: newId(), origin, state: 'attaching' }];
  });
  // A paused guest's memory is lost too.
  const wanted = server.wanted === 'paused' ? 'stopped' : server.wanted;
  const move = server.move && { ...server.move, target, problem: undefined };
  return { ...handOver({ ...server, move }, undefined), disks, wanted };
};
