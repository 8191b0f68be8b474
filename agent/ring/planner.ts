/** From what this host sees to a version that is proposed: collects the facts, lets the plan decide, adds the weights. */
import type { HostId } from '../../proto/ids.ts';
import type { Layout } from '../../proto/message/layout.ts';
import type { HeldZone } from '../../proto/rest/cluster/layout.ts';
import type { Members, Vitals } from '../membership/port.ts';
import type { Log, Runtime } from '../runtime/ports.ts';
import { weighDraft } from './draft-weights.ts';
import { zoneHolds } from './held-zones.ts';
import { hostIdsOf, isMember, nextLayout } from './layout.ts';
import { type History, waitedFor } from './layout-history.ts';
import { type Plan, planLayout } from './layout-plan.ts';
import type { OwnerIndex } from './owner-index.ts';
import type { PlanHost } from './plan-host.ts';
import { presence } from './presence.ts';
import { proposer } from './proposer.ts';
import type { RingSettings } from './settings.ts';
import type { WishBook } from './wish-book.ts';

export interface PlannerWorld {
  readonly runtime: Pick<Runtime, 'clock' | 'chance'>;
  readonly log: Log;
  readonly self: HostId;
  readonly members: Members;
  readonly roster: {
    list(): readonly { readonly hostId: HostId }[];
    isOver?(host: HostId): boolean;
  };
  readonly index: OwnerIndex;
  readonly wishes: WishBook;
  history(): History;
  mayGrow(): boolean;
  mayRetain(): boolean;
  maySpreadVoters(): boolean;
  hostInMaintenance(): HostId | undefined;
  isRostered(host: HostId): boolean;
  wasRostered(host: HostId): boolean;
  isReachable(host: HostId): boolean;
  agree(previous: Layout, next: Layout, signal: AbortSignal): Promise<Layout>;
  agreed(layout: Layout): Promise<void>;
}

const fillOf = ({ storageUsedBytes, storageFreeBytes }: Vitals): number =>
  storageUsedBytes / Math.max(1, storageUsedBytes + storageFreeBytes);

export const planner = (world: PlannerWorld, settings: RingSettings) => {
  const { runtime, log, self, members, roster, index, isRostered, isReachable, agree, agreed } = world;
  const seen = presence(members, runtime.clock);

  const propose = proposer(
    {
      ...{ runtime, log, self, isReachable, agree, agreed },
      complete: (newest, draft) =>
        nextLayout(newest, {
          ...draft,
          members: weighDraft(newest, draft, index.assignment(newest.version)).members,
          atMs: runtime.clock.wallMs(),
          by: self,
        }),
    },
    settings,
  );

  const silentSinceMs = new Map<HostId, number>();
  const silentForMs = (host: HostId): number => {
    const nowMs = runtime.clock.monotonicMs();
    const sinceMs = silentSinceMs.get(host) ?? nowMs;
    silentSinceMs.set(host, sinceMs);
    return nowMs - sinceMs;
  };

  /**
   * A member that this host's roster has never listed has probably just joined. It may also have been removed so long ago
   * that the roster has forgotten it, so the wait has a limit.
   */
  const isAdmissionAwaited = (host: HostId): boolean =>
    !world.wasRostered(host) && silentForMs(host) < settings.deadRemoveMs;

  const hostsOf = (newest: Layout): PlanHost[] => {
    const ids = new Set([self, ...roster.list().map(({ hostId }) => hostId), ...hostIdsOf(newest)]);
    for (const host of silentSinceMs.keys()) if (!ids.has(host)) silentSinceMs.delete(host);
    return [...ids].map((hostId) => {
      const { card, vitals, name = hostId } = members.get(hostId) ?? {};
      const isOver = roster.isOver?.(hostId) ?? false;
      return {
        hostId,
        isRostered: isRostered(hostId) || isAdmissionAwaited(hostId),
        isOver,
        isInMaintenance: hostId === world.hostInMaintenance(),
        ...seen.of(hostId),
        ...(vitals && { fill: fillOf(vitals) }),
        ...(card ? { offer: { ...card, name } } : { silentForMs: silentForMs(hostId) }),
      };
    });
  };
  const planNext = (newest: Layout): Plan => {
    const history = world.history();
    const blockers = waitedFor(history, 'syncAck');
    const isSettled = history.live.length === 1;
    const wishes = world.wishes.held;
    return planLayout(
      {
        newest,
        isSettled,
        blockers,
        hosts: hostsOf(newest),
        wishes,
        mayGrow: world.mayGrow(),
        mayRetain: world.mayRetain(),
        maySpreadVoters: world.maySpreadVoters(),
      },
      settings,
    );
  };

  /** No version follows one that settles, unless a host is gone. Planning anyway would cost a walk over all hosts for each one's news. */
  const isSettlingWell = (): boolean => {
    const history = world.history();
    return (
      history.live.length > 1 &&
      waitedFor(history, 'syncAck').every((host) => isRostered(host) && isReachable(host))
    );
  };

  return {
    planNext,
    heldZones: (newest: Layout): HeldZone[] =>
      zoneHolds({ newest, hosts: hostsOf(newest), wishes: world.wishes.held }, settings).held,
    /** Proposes what is due, when it is this host's turn. Is anything due, or will it be as time passes? */
    look(newest: Layout): boolean {
      if (isSettlingWell()) {
        propose.look(newest, undefined);
        return true;
      }
      const plan = isMember(newest, self) && isRostered(self) ? planNext(newest) : undefined;
      propose.look(newest, plan?.hold === undefined ? plan?.draft : undefined);
      if (!plan) return false;
      return plan.draft !== undefined || plan.coming.length > 0 || world.hostInMaintenance() !== undefined;
    },
    stop(): void {
      seen.stop();
      propose.stop();
    },
  };
};
