/** Can the cluster spare a host for a while? Asked before its maintenance begins, and again before it is called safe to reboot. */
import { ShoalError } from '../../proto/error.ts';
import type { FindingCode } from '../../proto/finding/codes.ts';
import type { Finding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { HostMoves } from '../../proto/rest/cluster/host.ts';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { secondMs } from '../../proto/units.ts';
import { type HostUpkeep, maintenanceConflict } from '../compute/port.ts';
import type { Member, Members } from '../membership/port.ts';
import type { RingOperator } from '../ring/ring-operator.ts';
import type { Timers } from '../runtime/ports.ts';
import { whyNeeded } from './loss/spare.ts';
import { lossOf, type Quorum } from './loss/without.ts';
import { plural, shortList } from './wording.ts';

export interface MaintenanceParts {
  readonly members: Members;
  readonly layout: Pick<RingOperator, 'describe'>;
  readonly maintenance: HostUpkeep;
  readonly timers: Pick<Timers, 'sleep'>;
  quorums(): readonly Quorum[];
  askHealth(): Promise<Health>;
}

/** With these, some data has fewer good replicas than it should, or servers are on the move. */
const pendingCodes: ReadonlySet<string> = new Set<FindingCode>([
  ...([
    'QUORUM_LOST',
    'LAYOUT_MISSING',
    'LAYOUT_VOTERS_LOST',
    'LAYOUT_BEHIND',
    'REBALANCING',
    'REBALANCING_STALLED',
  ] as const),
  ...(['CHUNKS_DAMAGED', 'CHUNKS_TO_COPY', 'ROWS_DAMAGED', 'ROWS_TO_REPAIR', 'REPAIR_STALLED'] as const),
  ...([
    'METADATA_UNSYNCED',
    'METADATA_RECOVERING',
    'VOTES_RECOVERING',
    'RECORDS_MIGRATING',
    'SERVERS_RETURNING',
    'CLUSTER_STOPPING',
  ] as const),
]);
/** These count only for another host: on the host itself they are a reason for maintenance. */
const unfitCodes: ReadonlySet<string> = new Set<FindingCode>([
  'HOST_DEAD',
  'HOST_STOPPED',
  'HOST_SUSPECT',
  'HOST_SILENT',
  'HOST_SICK',
  'HOST_SHUT_OUT',
  'DISK_FULL',
  'SERVERS_FROZEN',
]);
/** With one of these, a host cannot take what the others have for it. */
const refusingCodes: ReadonlySet<string> = new Set<FindingCode>(['HOST_SICK', 'DISK_FULL', 'DISK_FAILED']);
/** All its partners then report these until it is repaired. */
const backlogCodes: ReadonlySet<string> = new Set<FindingCode>([
  'CHUNKS_TO_COPY',
  'ROWS_TO_REPAIR',
  'REPAIR_STALLED',
  'METADATA_UNSYNCED',
]);
/** A busy cluster has a few writes to repair at many moments. They are done within seconds, and a backlog is not. */
export const [looksMax, lookPauseMs] = [4, secondMs];

/** Why the cluster cannot spare that host now, or without one, any host. */
export const whyUnwell = async (
  parts: MaintenanceParts,
  hostId: HostId | undefined,
  looks: number,
): Promise<string | undefined> => {
  for (let look = 1; ; look++) {
    // A host that only fails to start servers holds its replicas as well as any.
    const details =
      (await parts.askHealth()).details?.filter(({ reason }) => reason !== 'STARTS_FAILING') ?? [];
    const { members: owners } = parts.layout.describe();
    // The others have replaced the replicas of a host that has left the layout.
    const isOtherOwner = ({ subject: { id } }: Finding): boolean =>
      id !== hostId && owners.some((owner) => owner.hostId === id);
    const isOwn = ({ subject: { id } }: Finding): boolean => hostId !== undefined && id === hostId;
    const isAway = hostId !== undefined && !parts.members.isReachable(hostId);
    const isRefusing = isAway || details.some((one) => refusingCodes.has(one.code) && isOwn(one));
    const isPending = (one: Finding): boolean =>
      pendingCodes.has(one.code) && !(isRefusing && (isOwn(one) || backlogCodes.has(one.code)));
    const found = details.filter((one) => isPending(one) || (unfitCodes.has(one.code) && isOtherOwner(one)));
    if (found.length === 0) return undefined;
    if (look === looks || found.some(({ severity }) => severity !== 'info'))
      return `${shortList(
        found.map(({ text }) => text),
        '; ',
      )}. See "shoal health"`;
    await parts.timers.sleep(lookPauseMs);
  }
};

/** A host in maintenance that is still up does not count as away: a stopped reboot of all hosts ends its maintenance before the next. */
const whyNotSpare = ({ members, quorums }: MaintenanceParts, hostId: HostId): string | undefined => {
  const need = whyNeeded(lossOf(quorums()), hostId, (other) => !members.isReachable(other));
  return need && `the cluster has no quorum without it (${need})`;
};

const whyNoRoom = async (
  { members, maintenance }: MaintenanceParts,
  hostId: HostId,
): Promise<string | undefined> => {
  const found = members.isReachable(hostId) ? await maintenance.unplaceableOn(hostId) : [];
  const [first] = found;
  const names = shortList(found.map(({ server }) => JSON.stringify(server.name)));
  return (
    first &&
    `the other hosts have no room for ${plural(found.length, 'server')}: ${names} (${first.reasons}). Add a host, or stop servers`
  );
};

/** What would keep a maintenance from emptying the host, even in a healthy cluster. */
export const whyStuck = async (parts: MaintenanceParts, hostId: HostId): Promise<string[]> => {
  const pinned = await parts.maintenance.pinnedOn(hostId);
  const names = shortList(pinned.map(({ name, reason }) => `${JSON.stringify(name)} (${reason})`));
  return [
    whyNotSpare(parts, hostId) ?? (await whyNoRoom(parts, hostId)),
    pinned.length > 0 ? `these running servers cannot move: ${names}` : undefined,
  ].filter((why) => why !== undefined);
};

/** Throws CONFLICT, and then nothing has changed. Asking again for a host in maintenance retries its stuck servers. */
export const beginMaintenance = async (
  parts: MaintenanceParts,
  { hostId, name }: Member,
  by: string,
): Promise<void> => {
  const hasBegun = async (): Promise<boolean> => {
    // Without a quorum the register cannot be read, and health gives the better reason.
    const held = parts.maintenance.current() && (await parts.maintenance.refresh());
    if (held && held.hostId !== hostId) throw maintenanceConflict(parts.members, hostId, held);
    return Boolean(held);
  };
  if (!(await hasBegun())) {
    const why =
      (await whyUnwell(parts, hostId, looksMax)) ??
      whyNotSpare(parts, hostId) ??
      (await whyNoRoom(parts, hostId));
    // A maintenance that began during these checks makes them fail, and is then the real reason.
    if (why && !(await hasBegun()))
      throw new ShoalError('CONFLICT', `Cannot put host ${name} into maintenance: ${why}`);
  }
  await parts.maintenance.begin(hostId, by);
};

const whyLocked = async (
  { members, askHealth }: MaintenanceParts,
  hostId: HostId,
): Promise<string | undefined> => {
  if (!members.get(hostId)?.vitals?.encryption) return undefined;
  const { details = [] } = await askHealth();
  return details.find(({ code, subject }) => code === 'HOST_CANNOT_UNLOCK' && subject.id === hostId)?.text;
};

/** Another host may have failed since the maintenance began. */
export const movesOf = async (parts: MaintenanceParts, hostId: HostId): Promise<HostMoves> => {
  const moves = await parts.maintenance.movesOf(hostId);
  const isMoving = moves.servers.some(({ state }) => state === 'waiting' || state === 'moving');
  if (isMoving || parts.maintenance.current()?.hostId !== hostId || !parts.members.isReachable(hostId))
    return moves;
  const hazard =
    (await whyUnwell(parts, hostId, 1)) ?? whyNotSpare(parts, hostId) ?? (await whyLocked(parts, hostId));
  return hazard ? { ...moves, hazard } : moves;
};
