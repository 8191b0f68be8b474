/** The journal of a cluster that is large enough to keep each log on a few hosts only. */
import type { ClusterId, HostId } from '../../proto/ids.ts';
import type { LogName } from '../../proto/message/journal.ts';
import { backoffMs } from '../base/backoff.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import { onReachabilityChange } from '../membership/reachability.ts';
import type { Rpc } from '../peer/port.ts';
import type { Roster } from '../peer/roster/roster.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type ClusterLogs, openClusterLogs } from './cluster-logs.ts';
import { openCopies } from './copies.ts';
import { trackHolders } from './holders.ts';
import { exchangeMs, holdersPerLog, offerDelayMs } from './limits.ts';
import { openLogCalls, serveLogCalls } from './log-calls.ts';
import type { LogSet } from './log-set.ts';

export interface JournalCluster {
  readonly members: Members;
  readonly formats: Pick<Formats, 'has' | 'onChange'>;
  /** The hosts of zones that are down, and whose replicas the layout does not replace. */
  readonly heldHosts?: () => readonly string[];
}

export interface Sharding extends Pick<ClusterLogs, 'withAll'> {
  /** False: every host holds every log. */
  isOn(): boolean;
  /** Opens those of the offered logs that belong here. */
  adopt(names: readonly LogName[]): Promise<void>;
  wantsConnection(host: HostId): boolean;
  /** This host's logs have changed. */
  offerSoon(): void;
  stop(): void;
}

export const openSharding = (
  world: JournalCluster & {
    readonly runtime: Runtime;
    readonly rpc: Rpc;
    readonly roster: Roster;
    readonly logs: LogSet;
    partnersChanged(): void;
  },
  clusterId: ClusterId,
): Sharding => {
  const { runtime, rpc, roster, members, formats, logs, partnersChanged } = world;
  const { chance, clock, log, timers } = runtime;
  const holders = trackHolders(clock, members, world.heldHosts);

  const isLargeEnough = (): boolean => formats.has('journalSharding') && roster.list().length > holdersPerLog;
  let isOn = isLargeEnough();
  const isHolder = (author: string): boolean => !isOn || holders.of(author).includes(rpc.self);
  /** A removed host's logs move on like all others. */
  const adopt = (names: readonly LogName[]): Promise<void> =>
    logs.adopt(names.filter(({ host }) => roster.hasHad(host as HostId) && isHolder(host)));

  const { isReachable } = members;
  const copies = openCopies({ runtime, rpc, logs, holders, isReachable, isHolder, adopt, partnersChanged });
  serveLogCalls(rpc, logs, isHolder);
  const clusterLogs = openClusterLogs(
    { runtime, members, logs, calls: openLogCalls(rpc, clusterId) },
    clusterId,
  );

  let cancel = (): void => {};
  let isDueSoon = false;
  let unfinishedRounds = 0;
  let rounds = Promise.resolve();
  let isStopped = false;

  const round = async (): Promise<void> => {
    if (isStopped) return;
    holders.refresh();
    clusterLogs.forgetIfIdle();
    const isDone =
      !isOn ||
      (await copies.round().catch((error) => {
        if (!isStopped) log.warn('cannot hand journal logs over', { error });
        return false;
      }));
    unfinishedRounds = isDone ? 0 : unfinishedRounds + 1;
    const random = (): number => 0.5 + chance.random() / 2;
    const retryMs = backoffMs(unfinishedRounds, { baseMs: offerDelayMs, capMs: exchangeMs, random });
    if (!isDueSoon) arm(isDone ? exchangeMs * (0.5 + chance.random()) : retryMs);
  };
  const arm = (delayMs: number): void => {
    cancel();
    if (isStopped) return;
    cancel = timers.after(delayMs, () => {
      isDueSoon = false;
      rounds = rounds.then(round);
    });
  };
  const offerSoon = (): void => {
    if (!isDueSoon) arm(offerDelayMs);
    isDueSoon = true;
  };

  const changed = (): void => {
    // It stays on if the cluster shrinks: reads must find the logs that have not arrived here yet.
    isOn ||= isLargeEnough();
    holders.refresh();
    unfinishedRounds = 0;
    offerSoon();
  };
  const subscriptions = [
    onReachabilityChange(members, changed),
    formats.onChange(changed),
    roster.onChange(changed),
  ];
  changed();

  return {
    isOn: () => isOn,
    adopt,
    wantsConnection: (host) => !isOn || copies.isPartner(host),
    offerSoon,
    withAll: clusterLogs.withAll,
    stop() {
      isStopped = true;
      cancel();
      for (const unsubscribe of subscriptions) unsubscribe();
    },
  };
};
