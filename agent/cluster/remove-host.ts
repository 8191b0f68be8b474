/** Removes a host for good. Only force gives up acknowledged writes. */
import { asShoalError, hasCode, isTransient, ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { HostServer } from '../../proto/rest/cluster/host.ts';
import type { HostUpkeep } from '../compute/port.ts';
import type { Member } from '../membership/port.ts';
import type { RosterChanges } from '../peer/roster/roster-changes.ts';
import type { RingOperator } from '../ring/ring-operator.ts';
import { within } from '../runtime/within.ts';
import { findHost } from './find-host.ts';
import { quorumWaitMs } from './loss/disk-users.ts';
import { whyNeeded } from './loss/spare.ts';
import { type IsAway, lossOf } from './loss/without.ts';
import { findLastCopies, type HazardParts, lastCopiesSentences, tellLastCopies } from './removal-hazards.ts';
import { plural, shortList } from './wording.ts';

export interface RemovalParts extends HazardParts {
  readonly layout: RingOperator;
  readonly roster: Pick<RosterChanges, 'remove'>;
  readonly maintenance: HostUpkeep;
  /** Also for a host that is down. Throws QUORUM_MISSED. */
  serversOn(hostId: HostId): Promise<readonly HostServer[]>;
}

/** With what it has given up, for the journal. */
interface Removed {
  readonly hostId: HostId;
  readonly mayLose?: string;
  readonly lastWritesOf?: readonly string[];
  readonly abandonedServer?: readonly string[];
}

/** How long a removal waits for a drained host to hand over its replica, before it asks to be repeated. */
const [releaseLooksMax, releaseLookMs] = [40, 500];

const serverText = ({ name, id }: HostServer): string => `${JSON.stringify(name)} (${id})`;

/** The servers with local disks, which are lost with the host. Nothing if they cannot be listed soon. */
const abandonedOn = async (
  parts: RemovalParts,
  hostId: HostId,
): Promise<Pick<Removed, 'abandonedServer'>> => {
  const servers = await within(parts, quorumWaitMs, parts.serversOn(hostId), () => []).catch(
    (error: unknown) => {
      if (!isTransient(error)) throw error;
      return [];
    },
  );
  const local = servers.filter(({ isMovable }) => !isMovable).map(serverText);
  return local.length > 0 ? { abandonedServer: local } : {};
};

const refuseIfItHasServers = async ({ serversOn }: RemovalParts, { hostId, name }: Member): Promise<void> => {
  const servers = await serversOn(hostId).catch((cause) => {
    throw new ShoalError(
      asShoalError(cause).code,
      `Cannot remove host ${name}: its servers cannot be listed. Start the hosts that are down, or use --force if they are lost for good`,
      { cause },
    );
  });
  if (servers.length === 0) return;
  throw new ShoalError(
    'CONFLICT',
    `Cannot remove host ${name}: it has ${plural(servers.length, 'server')}: ${shortList(servers.map(serverText))}. ` +
      'Move or delete them first, or use --abandon-servers to give up those with local disks. The others then fail over, or can be evacuated',
  );
};

const refuseSelf = ({ members }: RemovalParts, hostId: HostId): void => {
  if (hostId === members.self)
    throw new ShoalError('CONFLICT', 'Cannot remove the host that runs this command. Run it on another host');
};

/** With one host away for maintenance, the loss of a second could cost the quorum. */
const refuseDuringMaintenance = (
  { members, layout, maintenance }: RemovalParts,
  { hostId, name }: Member,
): void => {
  const other = maintenance.current()?.hostId;
  if (other && other !== hostId && layout.describe().progress.some((host) => host.hostId === hostId))
    throw new ShoalError(
      'CONFLICT',
      `Cannot remove host ${name} while ${members.get(other)?.name} is in maintenance. End that first`,
    );
};

const needOf = (
  { quorums, maintenance }: RemovalParts,
  hostId: HostId,
  isRemoved: IsAway,
): string | undefined =>
  whyNeeded(lossOf(quorums()), hostId, (host) => isRemoved(host) || host === maintenance.current()?.hostId);

/** With the host cut off, the live layouts could never be followed, nor their rows be read. */
const refuseIfNeeded = (parts: RemovalParts, { hostId, name }: Member, isRemoved: IsAway): void => {
  const why = needOf(parts, hostId, isRemoved);
  const remedy = parts.members.isReachable(hostId) ? 'Drain it first' : 'Start it, and drain it';
  if (why)
    throw new ShoalError(
      'CONFLICT',
      `Cannot remove host ${name}: ${why}. ${remedy} with "shoal host drain ${name} --wait", or use --force if it is lost for good`,
    );
};

/** A host that the layout needs is refused anyway, often for lack of a quorum. Any copy will then do to name what it has. */
const refuseIfItHasLastCopies = async (
  parts: RemovalParts,
  member: Member,
  isRemoved: IsAway,
): Promise<void> => {
  const { hostId, name } = member;
  const isNeeded = needOf(parts, hostId, isRemoved) !== undefined;
  if (parts.members.isReachable(hostId)) refuseIfNeeded(parts, member, isRemoved);
  const last = await (isNeeded ? tellLastCopies : findLastCopies)(parts, hostId).catch((cause: unknown) => {
    if (!isTransient(cause)) throw cause;
    throw new ShoalError(
      asShoalError(cause).code,
      `Cannot remove host ${name}: too few hosts answer to tell what would be lost. Start the hosts that are down, or use --force if they are lost for good`,
      { cause },
    );
  });
  if (!last) return;
  const remedy = last.needsRepair
    ? 'Replace failed disks, start the hosts that are down and wait for "shoal repair status" to show nothing missing'
    : 'Start the hosts that are down';
  throw new ShoalError(
    'CONFLICT',
    `Cannot remove host ${name}. ${lastCopiesSentences(last).join('.\n')}.\n${remedy}, or use --force to give that up`,
  );
};

/** Where the others have no quorum without it, a drained host must leave the layout before it is cut off. */
const releaseReplica = async (
  { members, layout, timers, quorums }: RemovalParts,
  { hostId, name }: Member,
  by: string,
): Promise<void> => {
  const isNeeded = (): boolean =>
    whyNeeded(lossOf(quorums()), hostId, (host) => !members.get(host)) !== undefined;
  const hasSuccessor = layout
    .describe()
    .members.some((other) => other.hostId !== hostId && other.capacityBytes > 0);
  if (!isNeeded() || !hasSuccessor || !members.isReachable(hostId) || !(await layout.release(hostId, by)))
    return;
  for (let look = 0; isNeeded(); look++) {
    if (look === releaseLooksMax)
      throw new ShoalError(
        'BUSY',
        `Cannot remove host ${name} yet: it is handing its data over. Repeat the command when "shoal layout show" says settled`,
      );
    await timers.sleep(releaseLookMs);
  }
};

export const removeHost = async (
  parts: RemovalParts,
  wanted: string,
  abandonServers: boolean,
  by: string,
): Promise<Removed> => {
  const { members, roster } = parts;
  const member = findHost(members, wanted);
  const { hostId } = member;
  refuseSelf(parts, hostId);
  if (!abandonServers) await refuseIfItHasServers(parts, member);
  refuseDuringMaintenance(parts, member);
  await releaseReplica(parts, member, by);
  const isRemoved: IsAway = (host) => !members.get(host);
  await refuseIfItHasLastCopies(parts, member, isRemoved);
  refuseIfNeeded(parts, member, isRemoved);
  const abandoned = abandonServers ? await abandonedOn(parts, hostId) : {};
  // Again, for the roster that the vote is on: another removal may have come first.
  await roster.remove(hostId, { check: (isLeft) => refuseIfNeeded(parts, member, (host) => !isLeft(host)) });
  return { hostId, ...abandoned };
};

/** Needs no quorum. If it is interrupted between the roster and the layout, it can be repeated with the host's id. */
export const forceHostOut = async (parts: RemovalParts, wanted: string): Promise<Removed> => {
  const { members, layout, roster } = parts;
  const { hostId } =
    layout.describe().progress.find((host) => host.hostId === wanted) ?? findHost(members, wanted);
  refuseSelf(parts, hostId);
  const [last, abandoned] = await Promise.all([tellLastCopies(parts, hostId), abandonedOn(parts, hostId)]);
  layout.checkForce(hostId);
  if (members.get(hostId)) await roster.remove(hostId, { force: true });
  await layout.force(hostId).catch((error) => {
    // A host that was drained, or dead for long, has left the layout already.
    if (!hasCode(error, 'NOT_FOUND')) throw error;
  });
  return {
    hostId,
    ...abandoned,
    ...(last && { mayLose: last.text, lastWritesOf: last.volumesAndServers }),
  };
};
