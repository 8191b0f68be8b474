/** What this host reports to `shoal health` about its servers. */
import type { Members } from '../../membership/port.ts';
import { rankHosts } from '../place/place.ts';
import type { Server } from '../records.ts';
import type { Room } from './claims.ts';
import { failsOver } from './description.ts';
import { type DiskParts, machineExports } from './machine-disks.ts';
import { roomOf } from './server-room.ts';

/** With fewer, the loss of a host leaves no quorum to fail over with. */
const failoverHostsMin = 3;

/** Places the servers as a failover would, by what gossip says of the other hosts. */
export const countUnplaceable = (
  members: Pick<Members, 'self' | 'list'>,
  servers: readonly Server[],
): number => {
  const others = members.list().filter(({ hostId }) => hostId !== members.self);
  if (others.length + 1 < failoverHostsMin) return 0;
  const placed = new Map<string, Room>();
  let count = 0;
  for (const server of servers.filter(failsOver).sort((a, b) => b.flavor.memoryMiB - a.flavor.memoryMiB)) {
    const room = roomOf(server);
    const [best] = rankHosts(others, { ...room, zone: server.availabilityZone }, placed, () => 0).candidates;
    if (!best) count += 1;
    else {
      const { vcpus = 0, memoryMiB = 0 } = placed.get(best.hostId) ?? {};
      placed.set(best.hostId, {
        vcpus: vcpus + room.vcpus,
        memoryMiB: memoryMiB + room.memoryMiB,
        diskGiB: 0,
      });
    }
  }
  return count;
};

export const serverFindings = (
  parts: Pick<DiskParts, 'disks'> & { readonly members: Members },
  servers: readonly Server[],
  frozenCount: number,
): string[] => {
  const unplaceable = countUnplaceable(parts.members, servers);
  const paused = machineExports(parts)
    .filter(({ state }) => state === 'full')
    .map(
      ({ writer, reason }) =>
        `Server ${writer.id} is paused until there is room: ${reason ?? 'the cluster is full'}`,
    );
  return [
    ...new Set(paused),
    ...(frozenCount > 0 ? [`It cannot renew its lease, so ${frozenCount} of its servers are frozen`] : []),
    ...(unplaceable > 0
      ? [`If it fails, the other hosts have no room for ${unplaceable} of its servers`]
      : []),
  ];
};
