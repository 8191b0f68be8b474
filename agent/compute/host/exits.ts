/**
 * Decides which servers leave a host that fails, one by one. `move/hand-off.ts` does it.
 *
 *   the host is sick                  all that fail over
 *   it cannot start servers           those that need a start, or whose disk it does not serve
 *   it can, but one server's fails    that one, if it is new or nobody has asked for the start, to a few other hosts
 */
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import type { SelfCheck, Sickness } from '../../membership/self-check.ts';
import { within } from '../../runtime/within.ts';
import type { LeaseHolder } from '../lease/holder.ts';
import { slowStartMs, slowStartPeriodMs, startHostsMax } from '../limits.ts';
import { mayBeHostFault, onThisHost, refusalText } from '../machine/host-fault.ts';
import { type DiskParts, machineExports } from '../machine/machine-disks.ts';
import { type Departure, type HandOffParts, handOff, handOffBuild } from '../move/hand-off.ts';
import { abort } from '../move/move-record.ts';
import { changeServer, isStillHere } from '../record/change-server.ts';
import { failsOver, needsLease } from '../record/disks.ts';
import { afterFailedStarts, failedStartsOf } from '../record/failed-starts.ts';
import { isEvacuating, isStranded } from '../record/move-transitions.ts';
import type { Server } from '../record/server.ts';
import { hostFaultCode } from '../record/server-state.ts';
import { isOwnStart, isStart, type Step } from './server-plan.ts';

/** A guest that no host has taken gets its ordinary steps for this long, which also thaw it. */
const restMs = 10 * secondMs;

export interface ExitParts extends HandOffParts, Pick<DiskParts, 'disks'> {
  readonly selfCheck?: SelfCheck;
  readonly lease: Pick<LeaseHolder, 'guard' | 'frozenCount'>;
  isSteppingAside?(): boolean;
}

export interface Exits {
  /** Before any step. True: the server has left, waits to, or has waited for this host's repair. The look ends. */
  leaves(server: Server): Promise<boolean>;
  /** The failure of a build that cannot begin, because the host can write no permit. */
  buildRefusal(server: Server): ShoalError | undefined;
  /** After a step has failed: what the host lacks, if that was a start and it cannot start any machine. */
  blame(step: Step, server: Server, error: ShoalError): Promise<Sickness | undefined>;
  /** The server's fault for that failure. It names each host that may be the cause. */
  explain(step: Step, server: Server, error: ShoalError, refusal: Sickness | undefined): string;
  /** For a failure that is the host's, or is final here. False: the server stays. */
  passOn(step: Step, server: Server, error: ShoalError, refusal: Sickness | undefined): Promise<boolean>;
  /** Settles with the step. If a start hangs on an unfit host, `onStuck` is called and the server leaves. A move here ends. `onTried` follows each try. */
  watch<T>(
    step: Step,
    server: Server,
    work: Promise<T>,
    onStuck: (why: string, isLeaving: boolean) => void,
    onTried: () => Promise<unknown>,
  ): Promise<T>;
}

export const openExits = (parts: ExitParts): Exits => {
  const { runtime, selfCheck, hypervisor, lease } = parts;

  const refusalFor = ({ driver }: Server): Sickness | undefined => selfCheck?.refusal(driver);
  const isUnserved = ({ id }: Server): boolean =>
    selfCheck?.refusal()?.ability === 'disks' &&
    machineExports(parts, id).some(({ state }) => state === 'opening');
  const hasProcess = async ({ id }: Server): Promise<boolean> =>
    !['stopped', 'off', undefined].includes(await hypervisor.power(id));

  const restsUntilMs = new Map<string, number>();
  const isResting = (serverId: string): boolean => {
    for (const [id, untilMs] of restsUntilMs)
      if (untilMs <= runtime.clock.monotonicMs()) restsUntilMs.delete(id);
    return restsUntilMs.has(serverId);
  };

  const waitsForRepair = ({ vmState, taskState, move, wanted, fault }: Server): boolean =>
    vmState === 'error' && fault?.code === hostFaultCode && wanted === 'running' && !taskState && !move;
  /** The next look then finds its machine missing, and starts it. */
  const revive = async (seen: Server): Promise<boolean> => {
    if (!waitsForRepair(seen)) return false;
    await changeServer(
      parts.records,
      seen,
      (server) => isStillHere(seen)(server) && waitsForRepair(server),
      (server) => ({ ...server, vmState: 'active', fault: null, updatedAtMs: runtime.clock.wallMs() }),
    );
    return true;
  };

  const leave = async (server: Server, departure: Departure): Promise<boolean> => {
    const withGroup = selfCheck?.sickness() !== undefined;
    if (server.vmState === 'building') return handOffBuild(parts, server, departure);
    return isStranded(server) && handOff(parts, server, { ...departure, withGroup });
  };

  return {
    async leaves(server) {
      const refusal = refusalFor(server);
      if (!refusal) return revive(server);
      if (server.vmState === 'building') return false;
      const isSick = selfCheck?.sickness() !== undefined;
      // An evacuation gives up local disks, so a host that can at least keep them has come back.
      const mustLeave = isEvacuating(server)
        ? isSick || needsLease(server)
        : failsOver(server) && (isSick || isUnserved(server));
      if (!mustLeave) return false;
      if (parts.isSteppingAside?.()) return true;
      const isHalted = isUnserved(server) || lease.frozenCount() > 0;
      const waits =
        (server.wanted === 'running' && isHalted) || (isEvacuating(server) && !(await hasProcess(server)));
      if (!isEvacuating(server) && isResting(server.id)) return false;
      const isTried = await leave(server, { why: refusalText(parts, refusal), waits });
      if (isTried) restsUntilMs.set(server.id, runtime.clock.monotonicMs() + restMs);
      return isTried;
    },
    buildRefusal(server) {
      const sickness = selfCheck?.sickness();
      const isRefused =
        sickness?.ability === 'permits' && server.vmState === 'building' && needsLease(server);
      return isRefused ? new ShoalError('NO_CAPACITY', sickness.why) : undefined;
    },
    async blame(step, server, error) {
      if (!isStart(step, server)) return undefined;
      return mayBeHostFault(error)
        ? selfCheck?.tryStart(server.driver)
        : error.code === 'NO_CAPACITY'
          ? refusalFor(server)
          : undefined;
    },
    explain: (step, server, error, refusal) =>
      refusal || (isStart(step, server) && mayBeHostFault(error))
        ? afterFailedStarts(server, onThisHost(parts, error.message, refusal), runtime.clock.wallMs())
        : error.message,
    async passOn(step, server, error, refusal) {
      if (!isStart(step, server)) return false;
      const why = onThisHost(parts, error.message, refusal);
      const mayBeOwn = mayBeHostFault(error) || error.code === 'NO_CAPACITY';
      if (step.do === 'build')
        return mayBeOwn && handOffBuild(parts, server, { why, start: 'failed', waits: false });
      if (refusal) return leave(server, { why, start: 'failed', waits: true });
      if (await hasProcess(server)) return false;
      const not = failedStartsOf(server, runtime.clock.wallMs()).map(({ host }) => host);
      const hasTriesLeft = not.length + 1 < startHostsMax && !not.includes(parts.members.self);
      return (
        mayBeOwn &&
        hasTriesLeft &&
        isOwnStart(step, server) &&
        leave(server, { why, start: 'failed', waits: false, not })
      );
    },
    async watch(step, server, work, onStuck, onTried) {
      const isPull = step.do === 'move' && step.part === 'pull';
      if (!selfCheck || server.driver || !(isPull || isStart(step, server))) return work;
      const ended = work.then(
        () => true,
        () => true,
      );
      const endsWithin = (delayMs: number): Promise<boolean> => within(runtime, delayMs, ended, () => false);
      const giveAway = async (refusal: Sickness): Promise<boolean> => {
        const why = refusalText(parts, refusal);
        const current = await parts.records.servers.get(server.projectId, server.id);
        if (current?.epoch !== server.epoch || (current.wanted !== 'running' && !isPull)) return true;
        // From then on a live migration has its process.
        const hasTwin = current.move?.kind === 'live' && current.move.phase !== 'preparing';
        if (hasTwin && !selfCheck.sickness() && !isUnserved(current)) return false;
        if (isPull) {
          if (await abort(parts, server, 'error', why)) onStuck(why, true);
          return true;
        }
        // A guest may be shutting down.
        if (step.do === 'reboot' && (await hypervisor.power(server.id)) === 'running') return false;
        onStuck(why, current.vmState === 'building' || isStranded(current));
        await leave(current, { why, start: 'hangs', waits: true });
        return false;
      };
      for (let delayMs = slowStartMs; !(await endsWithin(delayMs));) {
        const refusal = await Promise.race([selfCheck.tryStart(), ended.then(() => undefined)]);
        delayMs = refusal ? slowStartMs : slowStartPeriodMs;
        const isOver =
          refusal &&
          (await giveAway(refusal)
            .finally(onTried)
            .catch((error: unknown) =>
              runtime.log.warn('cannot give a server away', { server: server.id, error }),
            ));
        if (isOver) break;
      }
      return work;
    },
  };
};
