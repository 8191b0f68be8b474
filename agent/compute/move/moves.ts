/** Starts and steers moves, from any host. Each call changes the record and notifies the hosts, which do the work. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { drawUuid } from '../../base/uuid.ts';
import type { Formats } from '../../membership/formats.ts';
import { disksOf, hasLocalDisks, hasPendingDisks, type ServerDisk } from '../host/description.ts';
import type { HostCalls } from '../host/host-calls.ts';
import { roomAfterMove } from '../host/server-room.ts';
import type { Flavor, Server, VmState } from '../records.ts';
import { hostStatusOf, requireHost } from '../server/host-status.ts';
import type { SourceCalls } from './departures.ts';
import type { MigrationLog } from './migration-log.ts';
import { abort, advance, pokeBoth, type RecordParts } from './move-record.ts';
import { findTarget, type TargetParts } from './targets.ts';
import {
  beginEvacuation,
  beginMove,
  beginRevert,
  endMove,
  isLeaving,
  resizedDisks,
  type ServerMove,
} from './transitions.ts';

export interface MoveRequest {
  /** The id of the target. Absent: the best that fits. */
  readonly host?: string | undefined;
  /** Who asked. Default: the server's owner. */
  readonly userId?: string | undefined;
}

/** All calls throw CONFLICT in the wrong state, and those that need a target BAD_REQUEST if there is none. */
export interface Moves extends Pick<SourceCalls, 'progress' | 'forceComplete'> {
  readonly history: Pick<MigrationLog, 'get' | 'walk'>;
  live(server: Server, request: MoveRequest): Promise<void>;
  /** With a flavor, a resize. The server then waits for `confirm` or `revert`, unless `isFinal`. */
  cold(
    server: Server,
    request: MoveRequest & { readonly flavor?: Flavor; readonly isFinal?: boolean },
  ): Promise<void>;
  confirm(server: Server): Promise<void>;
  revert(server: Server): Promise<void>;
  /** For a server whose host is down. It starts once that host's lease has expired. Local disks start afresh. */
  evacuate(server: Server, request: MoveRequest): Promise<void>;
  /** False if the target has the server already. */
  cancel(server: Server): Promise<boolean>;
  /** Replaces the local disks of a stopped server with replicated copies. */
  convert(server: Server): Promise<void>;
}

interface MovesParts extends TargetParts, RecordParts {
  readonly hosts: Pick<HostCalls, 'poke' | 'claim'>;
  readonly formats: Pick<Formats, 'require'>;
  readonly source: SourceCalls;
}

const refusal = (action: string, { id }: Server, attribute: string, state: string): ShoalError =>
  new ShoalError('CONFLICT', `Cannot '${action}' instance ${id} while it is in ${attribute} ${state}`);

const requireIdle = (server: Server, action: string, states: readonly VmState[]): void => {
  if (server.mode === 'suspended' || server.mode === 'shelved')
    throw refusal(action, server, 'vm_state', server.mode);
  if (!states.includes(server.vmState)) throw refusal(action, server, 'vm_state', server.vmState);
  if (server.taskState !== null) throw refusal(action, server, 'task_state', server.taskState);
  if (server.move || hasPendingDisks(server) || server.detachingPortIds?.length)
    throw new ShoalError(
      'CONFLICT',
      `Cannot '${action}' instance ${server.id} while its devices are being changed`,
    );
};

const requireVerifying = (server: Server, action: string): ServerMove => {
  if (server.move?.phase === 'verifying' && server.taskState === null) return server.move;
  throw server.vmState === 'resized'
    ? refusal(action, server, 'task_state', server.taskState ?? '')
    : refusal(action, server, 'vm_state', server.vmState);
};

export const openMoves = (parts: MovesParts): Moves => {
  const { runtime, records, members, migrations, formats } = parts;
  const newDiskId = (): string => drawUuid(runtime.chance);

  const change = async (seen: Server, next: (server: Server) => Server): Promise<Server> => {
    const after = await records.servers.change(seen.projectId, seen.id, (server) => {
      // A host that was reserved in the server's group holds only until another move begins.
      if (server?.epoch === seen.epoch && server.reservedEpoch === seen.reservedEpoch)
        return { ...next(server), updatedAtMs: runtime.clock.wallMs() };
      throw new ShoalError('CONFLICT', `Instance ${seen.id} was moved or deleted meanwhile`);
    });
    return after ?? seen;
  };

  const started = async (server: Server, { userId }: MoveRequest): Promise<void> => {
    await migrations.begin(server, userId);
    pokeBoth(parts, server);
  };

  const refuseOwnHost = (server: Server, { host }: MoveRequest): void => {
    if (host === server.host)
      throw new ShoalError('BAD_REQUEST', `Unable to migrate instance ${server.id} to its current host.`);
  };

  /** `begin` gives the record with the move, or throws. A claim that ends up unused is dropped by its host. */
  const start = async (
    seen: Server,
    request: MoveRequest & { readonly flavor?: Flavor },
    begin: (server: Server, move: Pick<ServerMove, 'id' | 'target'>) => Server,
  ): Promise<void> => {
    formats.require(2, 'move a server');
    const id = migrations.newId();
    const roomOn = (target: string | null): ReturnType<typeof roomAfterMove> =>
      roomAfterMove(begin(seen, { id, target }));
    const search = {
      room: roomOn(null),
      only: request.host ?? null,
      mayStay: !!request.flavor && !request.host,
    };
    requireHost(members, seen, 'migrate');
    refuseOwnHost(seen, request);
    const target = await findTarget(
      parts,
      { ...seen, flavor: request.flavor ?? seen.flavor },
      search,
      (host) => parts.hosts.claim(host, { serverId: seen.id, projectId: seen.projectId, ...roomOn(host) }),
    ).catch((error: unknown) => {
      throw hasCode(error, 'NO_CAPACITY') ? new ShoalError('BAD_REQUEST', error.message) : error;
    });
    try {
      await started(await change(seen, (server) => begin(server, { id, target })), request);
    } finally {
      parts.hosts.poke(target, seen.id);
    }
  };

  return {
    history: migrations,
    progress: parts.source.progress,
    forceComplete: parts.source.forceComplete,
    live: (seen, request) =>
      start(seen, request, (server, move) => {
        requireIdle(server, 'os-migrateLive', ['active', 'paused']);
        if (hasLocalDisks(server))
          throw new ShoalError(
            'BAD_REQUEST',
            `Cannot live-migrate instance ${server.id}: it has local disks. Migrate it cold, or stop it and run "shoal server convert"`,
          );
        return beginMove(server, { ...move, kind: 'live' });
      }),
    cold: (seen, request) =>
      start(seen, request, (server, move) => {
        const { flavor, isFinal } = request;
        requireIdle(server, flavor ? 'resize' : 'migrate', ['active', 'stopped']);
        const resize = flavor && {
          from: { flavor: server.flavor, disks: disksOf(server) },
          to: { flavor, disks: resizedDisks(server, flavor, newDiskId) },
        };
        return beginMove(server, {
          ...move,
          kind: 'cold',
          ...(resize && { resize }),
          ...(isFinal && { outcome: 'confirmed' }),
        });
      }),
    async confirm(server) {
      const move = requireVerifying(server, 'confirmResize');
      if (!(await advance(parts, server, endMove)))
        throw refusal('confirmResize', server, 'task_state', 'resize_reverting');
      pokeBoth(parts, server);
      await migrations.end(move, 'confirmed');
    },
    async revert(seen) {
      const { source } = requireVerifying(seen, 'revertResize');
      requireHost(members, seen, 'revert');
      if (!members.isReachable(source as HostId))
        throw new ShoalError('CONFLICT', `Cannot revert instance ${seen.id}: its previous host is down`);
      pokeBoth(
        parts,
        await change(seen, (server) => beginRevert(server, requireVerifying(server, 'revertResize'))),
      );
    },
    async evacuate(seen, request) {
      formats.require(2, 'evacuate a server');
      refuseOwnHost(seen, request);
      const id = migrations.newId();
      const after = await change(seen, (server) => {
        const status = hostStatusOf(members, server);
        if (status === 'none' || server.vmState === 'building' || server.wanted === 'deleted')
          throw refusal('evacuate', server, 'vm_state', server.vmState);
        if (status === 'up')
          throw new ShoalError('BAD_REQUEST', `Compute service of instance ${server.id} is still in use.`);
        const recovered =
          server.vmState === 'error' ? { ...server, vmState: 'active' as const, fault: null } : server;
        return beginEvacuation(recovered, id, request.host ?? null);
      });
      if (seen.move) await migrations.end(seen.move, isLeaving(seen) ? 'error' : 'completed');
      await started(after, request);
    },
    cancel: (server) => abort(parts, server, 'cancelled', 'An administrator aborted it.'),
    async convert(seen) {
      formats.require(2, 'convert a disk');
      const host = requireHost(members, seen, 'convert');
      const replace = (disk: ServerDisk): ServerDisk[] =>
        disk.storage === 'local' && disk.state === 'attached'
          ? [
              {
                ...disk,
                id: newDiskId(),
                storage: 'replicated',
                origin: { kind: 'disk', diskId: disk.id },
                state: 'attaching',
              },
              { ...disk, state: 'detaching' },
            ]
          : [disk];
      await change(seen, (server) => {
        requireIdle(server, 'convert', ['stopped']);
        if (!hasLocalDisks(server))
          throw new ShoalError('CONFLICT', `Instance ${server.id} has no local disks`);
        return { ...server, disks: disksOf(server).flatMap(replace), taskState: 'rebuild_spawning' };
      });
      parts.hosts.poke(host, seen.id);
    },
  };
};
