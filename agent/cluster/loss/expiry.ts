/** Keeps a host whose membership has expired for as long as a removal without force would be refused. */
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { WaitingLogs } from '../../disk/log/waiting-logs.ts';
import type { Members } from '../../membership/port.ts';
import { type IsNeeded, isOver } from '../../peer/roster/overstay.ts';
import type { OwnRoster } from '../../peer/roster/roster.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import type { HostStates } from '../host-state.ts';
import { logQuorum } from './quorums.ts';
import { chunksBeside, lastCopiesOn, whyNeeded } from './spare.ts';
import { type IsAway, lossOf, ofKind, type Quorum, type Without } from './without.ts';

const lookMs = 5 * secondMs;
/** So long before a membership ends, the hosts are asked which chunks they lack. */
const askAheadMs = 6 * lookMs;

interface ExpiryParts {
  readonly runtime: Runtime;
  readonly members: Pick<Members, 'isReachable' | 'self'>;
  readonly roster: Pick<OwnRoster, 'state' | 'isOver'>;
  readonly disks: Pick<WaitingLogs, 'openLogs'>;
  quorums(): readonly Quorum[];
  askStates(): Promise<HostStates>;
  hostInMaintenance(): HostId | undefined;
}

/** An expired host is shut out before the roster's voters take it off, so they must be a majority without it. */
export const whyKept = (without: Without, host: HostId, isAway: IsAway): string | undefined => {
  const { stopped } = without((other) => other === host || isAway(other));
  const isVoteNeeded = ofKind(stopped, 'roster').some(({ hosts }) => hosts.includes(host));
  return (
    whyNeeded(without, host, isAway) ??
    (isVoteNeeded ? 'without its vote no host could join or be removed' : undefined)
  );
};

/** The roster cannot wait for an answer. So while another host is down, an expired one stays until the logs have been read. */
export const guardExpiry = (parts: ExpiryParts): { readonly isNeeded: IsNeeded; stop(): Promise<void> } => {
  const { runtime, members, roster } = parts;
  const rostered = (): HostId[] => [...roster.state().members.keys()];
  const isDown: IsAway = (host) => !members.isReachable(host);
  let logs: Quorum[] | undefined;
  let states: HostStates = new Map();
  const isIntact = (host: HostId): boolean => states.get(host)?.isWhole === true;
  const reconcile = async (): Promise<void> => {
    const isNear = [...roster.state().members.values()].some((member) =>
      isOver(member, runtime.clock.wallMs() + askAheadMs),
    );
    states = isNear ? await parts.askStates() : new Map();
    const isWanted = rostered().some(roster.isOver) && rostered().some(isDown);
    logs = isWanted ? (await parts.disks.openLogs()).map(logQuorum) : undefined;
  };
  return {
    stop: startReconciler({ runtime, reconcile }, { name: 'logs of expiring hosts', periodMs: lookMs }).stop,
    isNeeded(host, isLeft) {
      // A host that lacks its metadata may not know the layouts.
      if (!isIntact(members.self)) return true;
      if (!logs && rostered().some((other) => other !== host && isLeft(other) && isDown(other))) return true;
      const quorums = parts.quorums();
      const without = lossOf([...quorums, ...(logs ?? [])]);
      const isRemoved: IsAway = (other) => !isLeft(other);
      const isAway: IsAway = (other) => isRemoved(other) || other === parts.hostInMaintenance();
      const last = lastCopiesOn(
        without,
        host,
        (other) => isRemoved(other) || isDown(other) || !isIntact(other),
        chunksBeside(quorums, states, host),
      );
      return last.length > 0 || whyKept(without, host, isAway) !== undefined;
    },
  };
};
