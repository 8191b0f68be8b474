/**
 * Which chunk ids are worth writing now. A caller that can vary its bytes, such as a disk with its packs, draws ids until
 * one is well placed. It then needs no host that is down, and gets all its copies at once. Among such ids it prefers one that
 * this host owns, because a read from another host takes three times the CPU.
 */

import type { ChunkId, HostId } from '../../../proto/ids.ts';
import { derived } from '../../membership/derived.ts';
import type { Members } from '../../membership/port.ts';
import { fullerHosts } from '../../membership/storage-room.ts';
import { partitionOf } from '../../ring/partition.ts';
import type { OwnerSet, Ring } from '../../ring/port.ts';
import { ownShareMin, wellPlacedShareMin } from '../limits.ts';
import type { ChunkPlacement, SingleChunks } from '../port.ts';
import { referenceRingKey } from './reference-key.ts';

/** Worse than any number of absent owners. */
const noQuorum = Number.MAX_SAFE_INTEGER;

/** The most owners that are down in any live layout version. */
const shortfallOf = (sets: readonly OwnerSet[], isUp: (host: HostId) => boolean): number =>
  Math.max(
    0,
    ...sets.map(({ owners, quorum }) => {
      const up = owners.filter(isUp).length;
      return up < quorum ? noQuorum : owners.length - up;
    }),
  );

/** The smallest shortfall that a few draws reach. A quorum is worth more draws, as long as any partition has one. */
const acceptedOf = (shortfalls: readonly number[]): number => {
  const usable = shortfalls.filter((shortfall) => shortfall !== noQuorum).sort((a, b) => a - b);
  return usable[Math.ceil(shortfalls.length * wellPlacedShareMin) - 1] ?? usable.at(-1) ?? noQuorum;
};

/** Unlike `isReachable`, this avoids a host as soon as it is suspected. */
export const isUp = (members: Members, host: HostId): boolean =>
  host === members.self || (members.isReachable(host) && members.get(host)?.state !== 'suspect');

export const isQuorumUp = (members: Members, sets: readonly OwnerSet[]): boolean =>
  shortfallOf(sets, (host) => isUp(members, host)) !== noQuorum;

const verdicts = { good: 0, short: 1, unusable: 2 } as const;

/** A writer's partitions fill their other owners too, so one fuller owner rules a partition out. */
const preferredOf = (
  ring: Ring,
  avoided: Uint8Array,
  self: HostId,
  fuller: readonly HostId[],
): Pick<ChunkPlacement, 'preferred'> => {
  const preferred = avoided.map((verdict, partition) => {
    const owners = ring.ownerSets(partition).at(-1)?.owners ?? [];
    return Number(!verdict && owners.includes(self) && !owners.some((host) => fuller.includes(host)));
  });
  return preferred.filter(Boolean).length >= preferred.length * ownShareMin ? { preferred } : {};
};

export const openPlacement = (ring: Ring, members: Members): SingleChunks['placement'] => {
  const place = (fuller: readonly HostId[]): ChunkPlacement => {
    const shortfalls = Array.from({ length: ring.partitionCount }, (_, partition) =>
      shortfallOf(ring.ownerSets(partition), (host) => isUp(members, host)),
    );
    const accepted = acceptedOf(shortfalls);
    const verdictOf = (shortfall: number): number =>
      verdicts[shortfall <= accepted ? 'good' : shortfall === noQuorum ? 'unusable' : 'short'];
    const avoided = Uint8Array.from(shortfalls, verdictOf);
    return { splits: ring.splits, avoided, ...preferredOf(ring, avoided, members.self, fuller) };
  };
  let cached: { readonly state: string; readonly placement: ChunkPlacement } | undefined;
  const layoutOf = (): string => `${ring.oldest} ${ring.newest} ${ring.partitionCount}`;
  const current = (): ChunkPlacement => {
    const up = members.list().flatMap(({ hostId }) => (isUp(members, hostId) ? hostId : []));
    const fuller = fullerHosts(members);
    const state = [layoutOf(), ...up, '', ...fuller].join();
    if (cached?.state !== state) cached = { state, placement: place(fuller) };
    return cached.placement;
  };
  return derived(members, current, layoutOf);
};

/**
 * False if other ids have more owners that are up. Its references need a quorum too, or it could not be collected.
 * With `wantsOwn` it is also false if other ids are preferred.
 */
export const isWellPlaced = (
  { splits, avoided, preferred }: ChunkPlacement,
  id: ChunkId,
  wantsOwn = false,
): boolean => {
  const partitionFor = (key: string): number => partitionOf(key, Math.log2(avoided.length), splits);
  const partition = partitionFor(id);
  if (avoided[partition] || (wantsOwn && preferred?.[partition] === 0)) return false;
  return avoided[partitionFor(referenceRingKey(id))] !== verdicts.unusable;
};
