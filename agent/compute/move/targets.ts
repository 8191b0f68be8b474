/** Finds a new host for a server. */
import { ShoalError } from '../../../proto/error.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Room } from '../host/claims.ts';
import { candidatesMax } from '../limits.ts';
import { rankHosts } from '../place/place.ts';
import type { Promises } from '../place/promises.ts';
import type { Server } from '../records.ts';
import type { Ports } from '../server/server-ports.ts';

export interface TargetParts {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly ports: Pick<Ports, 'ofDevice' | 'hostFilter'>;
  readonly promises: Promises;
}

interface Search {
  readonly room: Room;
  /** Null: any host. */
  readonly only: string | null;
  /** A resize may stay on its host, if no other has room. */
  readonly mayStay?: boolean;
}

/** Calls `attempt` for each host that fits, best first, until one does not throw. Throws NO_CAPACITY with the reasons. */
export const findTarget = async (
  { runtime, members, ports, promises }: TargetParts,
  server: Server,
  { room, only, mayStay = false }: Search,
  attempt: (host: string) => Promise<void>,
): Promise<string> => {
  const networkIds = (await ports.ofDevice(server.id)).map(({ networkId }) => networkId);
  const placement = {
    ...room,
    zone: server.availabilityZone,
    reachesNetworks: await ports.hostFilter(networkIds),
  };
  const others = members.list().filter(({ hostId }) => hostId !== server.host && hostId === (only ?? hostId));
  const ranking = rankHosts(others, placement, promises.current(), runtime.chance.random);
  const hosts = ranking.candidates.slice(0, candidatesMax).map(({ hostId }) => hostId);
  if (mayStay && server.host) hosts.push(server.host);
  const reasons = [ranking.reasons];
  for (const host of hosts)
    try {
      promises.add(host, room);
      await attempt(host);
      return host;
    } catch (error) {
      if (!(error instanceof ShoalError)) throw error;
      reasons.push(error.message);
    }
  const why = reasons.filter(Boolean).join('; ') || 'There are not enough hosts available';
  throw new ShoalError('NO_CAPACITY', `No valid host was found. ${why}.`);
};
