/**
 * A host that is draining or in maintenance moves its own servers away: live if they run. After a maintenance it
 * fetches them back. It works from the records alone, so it goes on after any restart, whoever was asked.
 */
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostMoves } from '../../../proto/rest/cluster/host.ts';
import { secondMs } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Hypervisor } from '../../hypervisor/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { SelfCheck } from '../../membership/self-check.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { Claims } from '../capacity/claims.ts';
import { keeperParallelMax, walkPageRows } from '../limits.ts';
import type { Maintenance } from '../place/maintenance.ts';
import { openMover, type Standing } from './mover.ts';
import { mayRunInError } from './obstacles.ts';
import { openReturns, type ReturnParts } from './returns.ts';

const drainPeriodMs = secondMs;
/** A host can stay drained for weeks with servers that cannot move, and each look reads all their records. */
const restMs = 5 * secondMs;

interface DrainParts extends ReturnParts {
  readonly claims: Pick<Claims, 'list' | 'get'>;
  readonly hypervisor: Pick<Hypervisor, 'power'>;
  readonly formats: Pick<Formats, 'has'>;
  readonly selfCheck?: Pick<SelfCheck, 'sickness'>;
  readonly maintenance: Pick<Maintenance, 'current' | 'refresh' | 'onRequest'>;
}

export interface Drain extends Reconciler {
  findings(): CheckResult[];
  /** From the records as they are now. Throws QUORUM_MISSED. */
  report(): Promise<HostMoves>;
}

interface Survey {
  readonly goal: HostMoves['goal'];
  readonly standings: readonly Standing[];
}

const findingsOf = ({ goal, standings }: Survey): CheckResult[] => {
  if (goal === 'return') {
    const count = standings.filter(({ state }) => state !== 'blocked').length;
    return count > 0
      ? [
          hostFinding(
            'SERVERS_RETURNING',
            `Its maintenance has ended, and ${count} of its servers have yet to come back`,
          ),
        ]
      : [];
  }
  return standings
    .filter(({ state }) => state === 'blocked' || (state === 'staying' && goal === 'drain'))
    .map(({ server: { id, name }, reason }) =>
      hostFinding('SERVER_CANNOT_MOVE', `Cannot move server ${id} away: ${reason}`, {
        type: 'server',
        id,
        name,
      }),
    );
};

export const startDrain = (parts: DrainParts): Drain => {
  const { runtime, members, records, claims, maintenance } = parts;
  const { self } = members;
  const [mover, returns] = [openMover(parts), openReturns(parts)];
  /** The projects of the servers that were seen here, to follow them until they have arrived. */
  const projects = new Map<string, string>();
  let last: Survey = { goal: 'return', standings: [] };

  const goalOf = (): Survey['goal'] => {
    if (members.get(self)?.state === 'draining') return 'drain';
    return maintenance.current()?.hostId === self ? 'maintenance' : 'return';
  };

  const isOff = async (id: string): Promise<boolean | undefined> =>
    parts.hypervisor
      .power(id)
      .then((power = 'stopped') => power === 'stopped' || power === 'off')
      .catch(reportUnexpected(runtime, 'read the power of a machine'));

  const assess = async (id: string, projectId: string): Promise<Standing | undefined> => {
    const server = await records.servers.get(projectId, id);
    if (!server) return undefined;
    if (server.host === self) {
      const standing = await mover.assess(server);
      const mayStay = standing.state === 'blocked' && mayRunInError(server) && (await isOff(id));
      return mayStay ? { ...standing, state: 'staying' } : standing;
    }
    const { move, vmState, fault } = server;
    // It runs elsewhere. This host only keeps what a revert needs.
    if (move?.phase === 'verifying') return undefined;
    if (move?.source === self) return { server, state: 'moving' };
    // A sick host cannot let go of a server that has failed over.
    const isLeftover = !move && parts.selfCheck?.sickness() !== undefined;
    if (claims.get(id) && !isLeftover) return mover.waitFor(server, 'arriving on this host or leaving it');
    const hasFailed = vmState === 'error' && mover.started().includes(id);
    return hasFailed
      ? { server, state: 'blocked', reason: `it has moved, but is in error: ${fault?.message}` }
      : undefined;
  };

  /** A claim leads to a server that is on its way here, before its record and its row say so. */
  const surveyOwn = async (): Promise<Standing[]> => {
    for (const { serverId, projectId } of claims.list()) projects.set(serverId, projectId);
    for await (const { sortKey, row } of walkRows(records.byHost, self, { limit: walkPageRows }))
      projects.set(sortKey, row.projectId);
    const standings: Standing[] = [];
    await mapLimit([...projects], keeperParallelMax, async ([id, projectId]) => {
      const standing = await assess(id, projectId);
      if (standing) return void standings.push(standing);
      projects.delete(id);
      mover.forget(id);
    });
    return standings;
  };

  const reset = (): void => {
    mover.forget();
    returns.reset();
  };

  /** A move takes seconds to begin. If the maintenance ends meanwhile, its server is still here, and must be fetched back. */
  let starting: readonly Standing[] = [];

  /** Until the register has been read, a host that rebooted in maintenance would take it for ended. */
  let isKnown = false;
  const survey = async (): Promise<Survey> => {
    const mayReturn = parts.formats.has('hostMaintenance');
    if (!isKnown) await maintenance.refresh();
    isKnown = mayReturn;
    const goal = goalOf();
    if (goal !== last.goal) {
      reset();
      last = { goal, standings: [] };
    }
    if (goal === 'return' && starting.length > 0) return { goal, standings: starting };
    const standings = goal !== 'return' ? await surveyOwn() : mayReturn ? await returns.survey() : [];
    if (goal === last.goal) last = { goal, standings };
    return { goal, standings };
  };

  let restUntilMs = 0;
  const reconcile = async (): Promise<void> => {
    const isActive = last.standings.some(({ state }) => state === 'waiting' || state === 'moving');
    if (!isActive && last.goal === goalOf() && runtime.clock.monotonicMs() < restUntilMs) return;
    const { goal, standings } = await survey();
    restUntilMs = runtime.clock.monotonicMs() + restMs;
    if (goal !== goalOf()) return;
    if (goal === 'return') return returns.startDue(standings);
    if (goal === 'drain') return mover.startDue(standings, {});
    starting = standings.flatMap(({ server, isDue }) => (isDue ? [{ server, state: 'moving' }] : []));
    try {
      await mover.startDue(standings, {}, returns.remember);
    } finally {
      starting = [];
    }
  };

  const reconciler = startReconciler({ runtime, reconcile }, { name: 'drain', periodMs: drainPeriodMs });
  maintenance.onRequest(() => {
    reset();
    restUntilMs = 0;
    reconciler.poke();
  });

  return {
    ...reconciler,
    findings: () => findingsOf(last),
    async report() {
      await maintenance.refresh();
      const { goal, standings } = await survey();
      const servers = standings.map(({ server: { id, name }, state, reason }) => ({
        id,
        name,
        state,
        ...(reason && { reason }),
      }));
      return { goal, servers: servers.sort((a, b) => a.name.localeCompare(b.name)) };
    },
  };
};
