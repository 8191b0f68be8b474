import { isDeepStrictEqual } from 'node:util';
import type { HostId } from '../../../proto/ids.ts';
import { firstAble } from '../../membership/duty.ts';
import type { Members } from '../../membership/port.ts';
import { rendezvousOrder } from '../../ring/rendezvous.ts';
import { shards } from './keys.ts';

/** Many reconcilers ask, and the reachable hosts seldom change in between. */
let kept: { readonly hosts: readonly HostId[]; readonly orders: readonly (readonly HostId[])[] } | undefined;

const ordersOf = (hosts: readonly HostId[]): readonly (readonly HostId[])[] => {
  if (!kept || !isDeepStrictEqual(kept.hosts, hosts))
    kept = { hosts, orders: shards.map((shard) => rendezvousOrder(hosts, Number(shard))) };
  return kept.orders;
};

/** The shards that this host looks after. The reachable hosts together cover all of them. `dutyOf` names a shard's duty, if a host can pass it on. */
export const ownShards = (members: Members, dutyOf?: (shard: string) => string): string[] => {
  const reachable = members
    .list()
    .map(({ hostId }) => hostId)
    .filter((hostId) => members.isReachable(hostId));
  const orders = ordersOf(reachable.sort());
  return shards.filter((shard, at) => firstAble(members, orders[at] ?? [], dutyOf?.(shard)) === members.self);
};
