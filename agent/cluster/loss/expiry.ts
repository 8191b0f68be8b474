/** Keeps a host whose membership has expired for as long as a removal without force would be refused. */
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { WaitingLogs } from '../../disk/log/waiting-logs.ts';
import type { Members } from '../../membership/port.ts';
import type { IsNeeded } from '../../peer/roster/overstay.ts';
import type { OwnRoster } from '../../peer/roster/roster.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import { logQuorum } from './quorums.ts';
import { lastCopiesOn, whyNeeded } from './spare.ts';
import { type IsAway, lossOf, type Quorum } from './without.ts';

const lookMs = 5 * secondMs;

interface ExpiryParts {
  readonly runtime: Runtime;
  readonly members: Pick<Members, 'isReachable'>;
  readonly roster: Pick<OwnRoster, 'state' | 'isOver'>;
  readonly disks: Pick<WaitingLogs, 'openLogs'>;
  quorums(): readonly Quorum[];
  hostInMaintenance(): HostId | undefined;
}

/** The roster cannot wait for an answer. So while another host is down, an expired one stays until the logs have been read. */
export const guardExpiry = (parts: ExpiryParts): { readonly isNeeded: IsNeeded; stop(): Promise<void> } => {
  const { runtime, members, roster } = parts;
  const rostered = (): HostId[] => [...roster.state().members.keys()];
  const isDown: IsAway = (host) => !members.isReachable(host);
  let logs: Quorum[] | undefined;
  const reconcile = async (): Promise<void> => {
    const isWanted = rostered().some(roster.isOver) && rostered().some(isDown);
    logs = isWanted ? (await parts.disks.openLogs()).map(logQuorum) : undefined;
  };
  return {
    stop: startReconciler({ runtime, reconcile }, { name: 'logs of expiring hosts', periodMs: lookMs }).stop,
    isNeeded(host, isLeft) {
      if (!logs && rostered().some((other) => other !== host && isLeft(other) && isDown(other))) return true;
      const without = lossOf([...parts.quorums(), ...(logs ?? [])]);
      const isRemoved: IsAway = (other) => !isLeft(other);
      const isAway: IsAway = (other) => isRemoved(other) || other === parts.hostInMaintenance();
      const last = lastCopiesOn(without, host, (other) => isRemoved(other) || isDown(other));
      return last.length > 0 || whyNeeded(without, host, isAway) !== undefined;
    },
  };
};
