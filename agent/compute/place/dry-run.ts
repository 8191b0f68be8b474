/** Would a host's servers fit on the other hosts? Pure, and by what gossip says, so it is advice. */
import type { Member } from '../../membership/port.ts';
import type { Room } from '../host/claims.ts';
import { roomOf } from '../host/server-room.ts';
import type { Server } from '../records.ts';
import { rankHosts } from './place.ts';
import type { Placer } from './placer.ts';

/** By server id. */
export type RulesByServer = ReadonlyMap<string, Awaited<ReturnType<Placer['rulesFor']>>>;

export interface Unplaceable {
  readonly server: Server;
  readonly reasons: string;
}

/** Places the largest first, as failover and drain do. */
export const findUnplaceable = (
  hosts: readonly Member[],
  servers: readonly Server[],
  rules: RulesByServer,
): Unplaceable[] => {
  const placed = new Map<string, Room>();
  const largestFirst = servers.toSorted((a, b) => b.flavor.memoryMiB - a.flavor.memoryMiB);
  return largestFirst.flatMap((server) => {
    const room = roomOf(server);
    const { candidates, reasons } = rankHosts(hosts, { ...room, ...rules.get(server.id) }, placed, () => 0);
    const [best] = candidates;
    if (!best) return [{ server, reasons }];
    const { vcpus = 0, memoryMiB = 0 } = placed.get(best.hostId) ?? {};
    placed.set(best.hostId, { vcpus: vcpus + room.vcpus, memoryMiB: memoryMiB + room.memoryMiB, diskGiB: 0 });
    return [];
  });
};
