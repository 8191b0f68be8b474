/** What the next version should be, if any, and what it waits for: a pure look at who is there and what is wished. */
import type { HostId } from '../../proto/ids.ts';
import type { Layout, LayoutMember, Wishes } from '../../proto/message/layout.ts';
import type { Draft } from './balance.ts';
import {
  type GrowthSettings,
  growthFillMax,
  type Partitioning,
  partitioningOf,
  placedOf,
  planGrowth,
} from './growth.ts';
import { type ZoneHolds, zoneHolds } from './held-zones.ts';
import { hasCrowdedVoters, hostIdsOf, replicasFor } from './layout.ts';
import type { PlanHost } from './plan-host.ts';
import { drainOf, isDrained, partitionBitsOf, pauseOf, released, replicasOf } from './wishes.ts';

export interface PlanSettings extends GrowthSettings {
  readonly joinStableMs: number;
  readonly startWaitMs: number;
  readonly deadRemoveMs: number;
}

export interface PlanWorld {
  readonly newest: Layout;
  /** Is the newest version the only live one? */
  readonly isSettled: boolean;
  /** Whom the newest version still waits for. */
  readonly blockers: readonly HostId[];
  /** All on the roster or in the newest version. */
  readonly hosts: readonly PlanHost[];
  readonly wishes: Wishes;
  /** Every host can read a layout with more partitions. */
  readonly mayGrow: boolean;
  /** No host would drop a drained one whose replica has nowhere to go. */
  readonly mayRetain: boolean;
  /** Every host can read a layout whose voters are spread over the zones. */
  readonly maySpreadVoters: boolean;
}

/** A version without its weights: those take a moment to compute, and only who proposes it needs them. */
export interface LayoutDraft {
  readonly members: readonly Draft[];
  readonly replicasWanted: number;
  readonly partitioning: Partitioning;
  readonly spreadsVoters: boolean;
  /** Only the voters change, so no data may move. */
  readonly keepsWeights: boolean;
  readonly reason: string;
}

export interface Plan {
  /** The next version; absent while all is as it should be. */
  readonly draft?: LayoutDraft;
  /** Why it is not proposed now. */
  readonly hold?: string;
  /** Drained hosts that stay, because too few others could hold the replicas. */
  readonly retained: readonly HostId[];
  /** Hosts whose time to join or to be given up has not come. */
  readonly coming: readonly {
    readonly hostId: HostId;
    readonly change: 'join' | 'leave';
    readonly dueInMs: number;
  }[];
}

/** A host that is due waits this many times `joinStableMs` for others, or `startWaitMs` if that is longer. */
const companyPatience = 3;
/** A card that tells less of a change than this moves no data. */
const capacityChangeMin = 0.1;
const reasonCharsMax = 1024;

const isGone = (host: PlanHost | undefined, holds: ZoneHolds, settings: PlanSettings): boolean =>
  !host?.isRostered || (holds.absentForMs(host) >= settings.deadRemoveMs && !host.isInMaintenance);

/** What a member's card says now, where it matters. */
const renewed = (member: Draft, host: PlanHost | undefined, settings: PlanSettings): Draft => {
  if (!host?.offer || host.aliveForMs < settings.joinStableMs) return member;
  const { zone, capacityBytes } = host.offer;
  const isChanged =
    zone !== member.zone ||
    Math.abs(capacityBytes - member.capacityBytes) > capacityChangeMin * member.capacityBytes;
  return isChanged ? { hostId: member.hostId, zone, capacityBytes } : member;
};

const bare = ({ hostId, zone, capacityBytes }: LayoutMember): Draft => ({ hostId, zone, capacityBytes });

const countStoring = (members: readonly Draft[]): number =>
  members.filter(({ capacityBytes }) => capacityBytes > 0).length;

/**
 * The drained hosts to keep, so that the data keeps its replicas. A host that is down does not count as a replacement.
 * An expired host is about to be removed, and is not kept.
 */
const retainedOf = (
  { hosts, wishes }: PlanWorld,
  present: readonly Draft[],
  replicasWanted: number,
): HostId[] => {
  const storing = new Set(present.flatMap(({ hostId, capacityBytes }) => (capacityBytes > 0 ? hostId : [])));
  const usable = hosts.filter(({ hostId, isOver }) => storing.has(hostId) && !isOver);
  const others = usable.filter(({ hostId, deadForMs }) => !isDrained(wishes, hostId) && deadForMs === 0);
  const drainedAtMs = ({ hostId }: PlanHost): number => wishes[drainOf(hostId)]?.atMs ?? 0;
  return usable
    .filter(({ hostId }) => isDrained(wishes, hostId) && wishes[drainOf(hostId)]?.value !== released)
    .sort(
      (a, b) =>
        Math.sign(a.deadForMs) - Math.sign(b.deadForMs) ||
        drainedAtMs(b) - drainedAtMs(a) ||
        (a.hostId < b.hostId ? -1 : 1),
    )
    .slice(0, Math.max(0, replicasWanted - others.length))
    .map(({ hostId }) => hostId);
};

export const planLayout = (world: PlanWorld, settings: PlanSettings): Plan => {
  const { newest, isSettled, blockers, wishes } = world;
  const byId = new Map(world.hosts.map((host) => [host.hostId as string, host]));
  const nameOf = (id: string): string => byId.get(id)?.offer?.name ?? id;
  const list = (ids: readonly string[]): string => ids.map(nameOf).join(', ');

  const before = newest.members.map(bare);
  const memberIds = new Set(before.map(({ hostId }) => hostId));
  const holds = zoneHolds(world, settings);
  const gone = hostIdsOf(newest).filter((id) => isGone(byId.get(id), holds, settings));
  // An unsettled version is left alone, unless it waits for a host that will not come: then that one only goes.
  const isUrgent = !isSettled && gone.some((id) => blockers.includes(id));
  const isLeaving = (id: HostId): boolean => isDrained(wishes, id) || byId.get(id)?.isOver === true;

  const candidates = world.hosts.filter(
    ({ hostId, isRostered, offer, aliveForMs }) =>
      isRostered && offer && aliveForMs > 0 && !isLeaving(hostId) && !memberIds.has(hostId),
  );
  const due = candidates.filter((host) => host.aliveForMs >= settings.joinStableMs);
  const isStarting = ({ hostId, isRostered, silentForMs = Number.POSITIVE_INFINITY }: PlanHost): boolean =>
    isRostered && silentForMs < settings.startWaitMs && !isLeaving(hostId) && !memberIds.has(hostId);
  const waitMsMax = Math.max(companyPatience * settings.joinStableMs, settings.startWaitMs);
  const isCompanyNear =
    (due.length < candidates.length || world.hosts.some(isStarting)) &&
    due.every((host) => host.aliveForMs < waitMsMax);
  const joining = isUrgent || isCompanyNear ? [] : due;

  const joiners = joining.flatMap(({ hostId, offer }) =>
    offer ? [{ hostId, zone: offer.zone, capacityBytes: offer.capacityBytes }] : [],
  );
  const replicasWanted = (isUrgent ? undefined : replicasOf(wishes)) ?? newest.replicasWanted;

  const present = before.filter(({ hostId }) => !gone.includes(hostId as HostId));
  const retained = world.mayRetain ? retainedOf(world, [...present, ...joiners], replicasWanted) : [];
  const drained = isUrgent
    ? []
    : hostIdsOf(newest).filter((id) => !gone.includes(id) && isLeaving(id) && !retained.includes(id));
  const kept = present.filter(({ hostId }) => !drained.includes(hostId as HostId));
  const staying = isUrgent ? kept : kept.map((member) => renewed(member, byId.get(member.hostId), settings));
  const changed = staying.filter((member, at) => member !== kept[at]);
  const members = [...staying, ...joiners];

  const leaving = world.hosts.filter(
    (host) => host.deadForMs > 0 && !gone.includes(host.hostId) && memberIds.has(host.hostId),
  );
  const coming: Plan['coming'] = [
    ...candidates
      .filter((host) => !joining.includes(host))
      .map(({ hostId, aliveForMs }) => ({
        hostId,
        change: 'join' as const,
        dueInMs: Math.max(0, settings.joinStableMs - aliveForMs),
      })),
    ...leaving
      .filter((host) => !host.isInMaintenance && holds.absentForMs(host) > 0)
      .map((host) => ({
        hostId: host.hostId,
        change: 'leave' as const,
        dueInMs: settings.deadRemoveMs - holds.absentForMs(host),
      })),
  ];

  // Replacing the replicas of a host that is down or leaves comes first.
  const isWhole = gone.length + drained.length + retained.length + leaving.length === 0;
  const hasSpace = kept.every(({ hostId }) => (byId.get(hostId)?.fill ?? 0) <= growthFillMax);
  const demand = {
    hostsBefore: countStoring(before),
    hosts: countStoring(members),
    replicas: replicasFor(members, replicasWanted),
    fill: Math.max(...kept.map(({ hostId }) => byId.get(hostId)?.fill ?? 1)),
    partitionBits: partitionBitsOf(wishes),
  };
  // A step of its own would keep the hosts that are about to join waiting, and its data would then move again.
  const isJoinNear = joining.length === 0 && candidates.length > 0;
  const grown =
    world.mayGrow && isWhole && hasSpace && !isJoinNear ? planGrowth(newest, demand, settings) : undefined;

  const parts = [
    ['joined', list(joining.map(({ hostId }) => hostId))],
    ['removed', list(gone)],
    ['drained', list(drained)],
    ['changed', list(changed.map(({ hostId }) => hostId))],
    ['replicas', replicasWanted === newest.replicasWanted ? '' : String(replicasWanted)],
    ['partitions', grown ? `${placedOf(grown)} of ${2 ** grown.partitionBits} placed` : ''],
  ] as const;
  const changes = parts
    .filter(([, what]) => what !== '')
    .map(([verb, what]) => `${verb}: ${what}`)
    .join('; ');
  // Any version spreads the voters. One for that alone waits for all members, because it could not settle without them.
  const keepsWeights =
    changes === '' && world.maySpreadVoters && leaving.length === 0 && hasCrowdedVoters(newest);
  const reason = keepsWeights ? 'voters: spread over the zones' : changes;
  if (reason === '') return { retained, coming };

  const pause = pauseOf(wishes);
  // A version cannot settle while that host reboots. Only the loss of another host is worth starting one.
  const absent =
    gone.length === 0 &&
    world.hosts.find((host) => host.isInMaintenance && kept.some(({ hostId }) => hostId === host.hostId));
  const hold = pause
    ? `paused by ${pause.by}`
    : !members.some(({ capacityBytes }) => capacityBytes > 0)
      ? 'no other host would hold the data'
      : !isSettled && !isUrgent
        ? `rebalancing to layout ${newest.version} must finish first and waits for ${list(blockers) || 'nobody'}`
        : absent
          ? `${nameOf(absent.hostId)} is in maintenance`
          : undefined;
  const partitioning = grown ?? partitioningOf(newest);
  const draft = {
    members,
    replicasWanted,
    partitioning,
    spreadsVoters: world.maySpreadVoters,
    keepsWeights,
    reason: reason.slice(0, reasonCharsMax),
  };
  return hold === undefined ? { draft, retained, coming } : { draft, hold, retained, coming };
};
