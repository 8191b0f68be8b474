/**
 * The zones that are down and must not leave the layout by themselves. A zone mostly comes back with its disks, and
 * copying all that it held can harm the others more than its absence does. Pure.
 */
import type { Layout, LayoutMember, Wishes } from '../../proto/message/layout.ts';
import type { HeldZone } from '../../proto/rest/cluster/layout.ts';
import { sharesOf } from './fair-share.ts';
import type { PlanHost } from './plan-host.ts';
import { isDrained } from './wishes.ts';
import { parsePlace } from './zone.ts';

/** Twice as much, less what slightly unequal disks take off it. */
const growthMax = 1.9;
/** Of a host's free space. The rest is for uneven partitions and for new data: a full host would stall the layout. */
const freeShareMax = 2 / 3;

type Harm = Pick<HeldZone, 'reason' | 'survivorIds'>;
type Hosts = ReadonlyMap<string, PlanHost>;

export interface ZoneHolds {
  readonly held: HeldZone[];
  /** For how long a member's absence counts. Not at all while its zone is held, and then from the zone's return. */
  absentForMs(host: PlanHost): number;
}

const isUp = (host: PlanHost | undefined): host is PlanHost =>
  host?.isRostered === true && host.deadForMs === 0;
const zoneOf = ({ zone }: LayoutMember): string => parsePlace(zone).zone;
const stores = ({ capacityBytes }: LayoutMember): boolean => capacityBytes > 0;

/** What it would do to the survivors to hold all data. */
const harmTo = (survivors: readonly LayoutMember[], newest: Layout, hosts: Hosts): Harm | undefined => {
  const storing = newest.members.filter(stores);
  const before = sharesOf(storing, newest.replicas, 1);
  const shareBefore = new Map(storing.map(({ hostId }, at) => [hostId, before[at] ?? 0]));
  const after = sharesOf(survivors, newest.replicasWanted, 1);
  const loads = survivors.map(({ hostId }, at) => ({
    hostId,
    growth: (after[at] ?? 0) / (shareBefore.get(hostId) ?? 1),
    fill: hosts.get(hostId)?.fill ?? 0,
  }));
  // Shares are quotients: one that stays the same may come out a bit larger.
  const filled = loads.filter(({ growth, fill }) => fill * (growth - 1) > freeShareMax * (1 - fill) + 1e-9);
  const harmed = filled.length > 0 ? filled : loads.filter(({ growth }) => growth >= growthMax);
  if (harmed.length === 0) return undefined;
  return { reason: filled.length > 0 ? 'fills' : 'doubles', survivorIds: harmed.map(({ hostId }) => hostId) };
};

/** Since the first of its hosts with storage came back, or 0 while all are down. A draining host has no time, and is up. */
const upForMs = (zone: readonly LayoutMember[], hosts: Hosts): number => {
  const up = zone
    .filter(stores)
    .map(({ hostId }) => hosts.get(hostId))
    .filter(isUp);
  return Math.max(0, ...up.map(({ aliveForMs }) => aliveForMs || Number.POSITIVE_INFINITY));
};

export const zoneHolds = (
  world: { readonly newest: Layout; readonly hosts: readonly PlanHost[]; readonly wishes: Wishes },
  { deadRemoveMs }: { readonly deadRemoveMs: number },
): ZoneHolds => {
  if (world.hosts.every(({ deadForMs }) => deadForMs === 0)) return { held: [], absentForMs: () => 0 };
  const { newest, wishes } = world;
  const hosts: Hosts = new Map(world.hosts.map((host) => [host.hostId, host]));
  /** An operator has decided that it goes. */
  const isLeaving = ({ hostId, isRostered, isOver }: PlanHost): boolean =>
    !isRostered || isOver || isDrained(wishes, hostId);
  const survivors = (deadForMsMax: number): LayoutMember[] =>
    newest.members.filter((member) => {
      const host = hosts.get(member.hostId);
      return stores(member) && host?.isRostered && host.deadForMs <= deadForMsMax;
    });
  // There may be as many zones as hosts, and those that are down leave the same survivors.
  const harmOfAllDown = harmTo(survivors(0), newest, hosts);
  // A host that would be filled still counts while it reboots.
  const harmOfAllDue = harmTo(survivors(deadRemoveMs - 1), newest, hosts);

  const held: HeldZone[] = [];
  const absences = new Map<string, number>();
  for (const [zone, members] of Map.groupBy(newest.members, zoneOf)) {
    const backForMs = upForMs(members, hosts);
    const waiting = members
      .flatMap(({ hostId }) => hosts.get(hostId) ?? [])
      .filter((host) => host.deadForMs > backForMs && !isLeaving(host));
    if (waiting.length === 0 || !members.some(stores)) continue;
    const isDue = waiting.some(({ deadForMs }) => deadForMs >= deadRemoveMs);
    const outside = (member: LayoutMember): boolean => zoneOf(member) !== zone;
    const harm =
      backForMs > 0
        ? harmTo(survivors(0).filter(outside), newest, hosts)
        : (harmOfAllDown ?? (isDue ? harmOfAllDue : undefined));
    if (!harm) continue;
    for (const { hostId } of waiting) absences.set(hostId, backForMs);
    if (backForMs === 0) held.push({ zone, hostIds: waiting.map(({ hostId }) => hostId), ...harm });
  }
  return { held, absentForMs: ({ hostId, deadForMs }) => absences.get(hostId) ?? deadForMs };
};
