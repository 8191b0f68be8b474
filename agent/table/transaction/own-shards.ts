import type { Members } from '../../membership/port.ts';
import { rendezvousOrder } from '../../ring/rendezvous.ts';
import { shards } from './keys.ts';

/** The shards that this host looks after. The reachable hosts together cover all of them. */
export const ownShards = (members: Members): string[] => {
  const reachable = members
    .list()
    .map(({ hostId }) => hostId)
    .filter((hostId) => members.isReachable(hostId));
  return shards.filter((shard) => rendezvousOrder(reachable, Number(shard))[0] === members.self);
};
