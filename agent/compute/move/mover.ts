/** Starts the moves of a drain or a maintenance, a few at a time, repeats those that fail, and says how each stands. */
import { asShoalError } from '../../../proto/error.ts';
import type { ServerMoveState } from '../../../proto/rest/cluster/host.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { isLeaving, nextEpoch } from '../record/move-transitions.ts';
import { inPriorityOrder, rankOf } from '../record/priority.ts';
import type { Server } from '../record/server.ts';
import type { Migration } from './migration-log.ts';
import type { MoveRequest, Moves } from './moves.ts';
import { isShuttingDown, mayRunInError, obstacleOf, runsOnHost, taskOf } from './obstacles.ts';

/** Of these, one copies memory. Guests that shared the link would each be slowed down and paused for longer, and end no sooner. */
const parallelMovesMax = 4;
/** A server is reported as blocked after this many failures. It is still tried again, but less often. */
const quickTriesMax = 3;
const [quickRetryMs, slowRetryMs] = [3 * secondMs, 30 * secondMs];
/** A server that is busy for this long is reported as blocked. */
const busyMsMax = 5 * minuteMs;
/** Ids of migrations come from the clocks of different hosts. */
const clockSlackMs = minuteMs;

export interface MoverParts {
  readonly runtime: Runtime;
  readonly moves: Pick<Moves, 'live' | 'cold' | 'history'>;
}

export interface Standing extends Pick<ServerMoveState, 'state' | 'reason'> {
  readonly server: Server;
  /** Its move can start now. */
  readonly isDue?: boolean;
}

interface Tries {
  failures: number;
  retryAtMs: number;
  problem?: string;
  /** The targets of the moves that have failed. */
  avoid: string[];
  busySinceMs?: number | undefined;
  /** The move that was started last, until it has failed. */
  started?: { readonly epoch: number; readonly atMs: number } | undefined;
}

export interface Mover {
  /** For a server that is not yet where it should be. */
  assess(server: Server): Promise<Standing>;
  /** For one that must settle first. It counts as blocked if that takes too long. */
  waitFor(server: Server, task: string): Standing;
  /** `prepare` gets the epoch that the server has after its move, and again its present one if the move does not start. */
  startDue(
    standings: readonly Standing[],
    request: MoveRequest,
    prepare?: (server: Server, epoch: number) => Promise<void>,
  ): Promise<void>;
  /** The servers whose last move has not been seen to fail. */
  started(): string[];
  /** Without an id: all, so that each gets its quick tries again. */
  forget(serverId?: string): void;
}

/** Newest first. */
export const migrationsSince = async (
  { moves }: MoverParts,
  serverId: string,
  sinceMs: number,
): Promise<Migration[]> => {
  const found: Migration[] = [];
  for await (const migration of moves.history.walk()) {
    if (migration.createdAtMs < sinceMs - clockSlackMs) break;
    if (migration.serverId === serverId) found.push(migration);
  }
  return found;
};

export const stuck = (server: Server, reason: string): Standing => ({
  server,
  reason,
  state: runsOnHost(server) || isShuttingDown(server) || mayRunInError(server) ? 'blocked' : 'staying',
});

/** Of a server that is moving. Its record may not show the move yet. */
const copiesMemory = (server: Server): boolean =>
  server.move ? server.move.kind === 'live' && isLeaving(server) : server.vmState !== 'stopped';

export const openMover = (parts: MoverParts): Mover => {
  const { runtime, moves } = parts;
  const nowMs = (): number => runtime.clock.monotonicMs();
  const byServer = new Map<string, Tries>();
  const triesOf = ({ id }: Server): Tries => {
    const tries = byServer.get(id) ?? { failures: 0, retryAtMs: 0, avoid: [] };
    byServer.set(id, tries);
    return tries;
  };

  const fail = (tries: Tries, problem: string): void => {
    tries.started = undefined;
    tries.problem = problem;
    tries.retryAtMs = nowMs() + (++tries.failures < quickTriesMax ? quickRetryMs : slowRetryMs);
  };

  const waitFor: Mover['waitFor'] = (server, task) => {
    const tries = triesOf(server);
    tries.busySinceMs ??= nowMs();
    return nowMs() - tries.busySinceMs > busyMsMax
      ? {
          server,
          state: 'blocked',
          reason: `it has been busy for over ${busyMsMax / minuteMs} minutes: ${task}`,
        }
      : { server, state: 'waiting', reason: `it is busy: ${task}` };
  };

  const assess: Mover['assess'] = async (server) => {
    const tries = triesOf(server);
    const { started } = tries;
    // A record that was read just before the move began does not show it yet.
    const isStarting = started !== undefined && (server.reservedEpoch ?? 0) < started.epoch;
    if (isStarting || (server.move && server.move.phase !== 'verifying')) return { server, state: 'moving' };
    if (started) {
      const migrations = await migrationsSince(parts, server.id, started.atMs);
      const { reason, target } = migrations.find(({ epoch }) => epoch === started.epoch) ?? {};
      // Once all have failed, they take turns again.
      if (target && tries.started === started)
        tries.avoid = tries.avoid.includes(target) ? [target] : [...tries.avoid, target];
      if (tries.started === started) fail(tries, reason ?? 'its migration failed');
    }
    const [obstacle, task] = [obstacleOf(server), taskOf(server)];
    if (obstacle) return stuck(server, obstacle);
    if (task) return waitFor(server, task);
    tries.busySinceMs = undefined;
    const { failures, problem, retryAtMs } = tries;
    const isDue = nowMs() >= retryAtMs;
    if (problem && failures >= quickTriesMax) return { ...stuck(server, problem), isDue };
    return { server, state: 'waiting', isDue, ...(problem && { reason: problem }) };
  };

  return {
    assess,
    waitFor,
    async startDue(standings, request, prepare) {
      const moving = standings.flatMap(({ server, state }) => (state === 'moving' ? [server] : []));
      let free = parallelMovesMax - moving.length;
      let isCopying = moving.some(copiesMemory);
      const due = standings.flatMap(({ server, isDue }) => (isDue ? [server] : []));
      // One start after the other, so that each sees the room and the group reservations of those before.
      for (const server of inPriorityOrder(due, rankOf)) {
        const isLive = server.vmState !== 'stopped';
        if (free <= 0 || (isLive && isCopying)) return;
        const [tries, epoch] = [triesOf(server), nextEpoch(server)];
        tries.started = { epoch, atMs: runtime.clock.wallMs() };
        try {
          await prepare?.(server, epoch);
          const whole = { ...request, withGroup: true, avoid: tries.avoid };
          await (isLive ? moves.live(server, whole) : moves.cold(server, { ...whole, isFinal: true }));
          free -= 1;
          isCopying ||= isLive;
        } catch (error) {
          fail(tries, asShoalError(error).message);
          await prepare?.(server, server.epoch);
        }
      }
    },
    started: () => [...byServer].flatMap(([id, { started }]) => (started ? [id] : [])),
    forget: (serverId) => (serverId === undefined ? byServer.clear() : void byServer.delete(serverId)),
  };
};
