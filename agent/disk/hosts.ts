/** Where logs go: to reachable hosts of the newest layout, spread as its partitions are. */

import type { HostId } from '../../proto/ids.ts';
import { derived } from '../membership/derived.ts';
import { firstAble } from '../membership/duty.ts';
import type { Members } from '../membership/port.ts';
import { areChunkDisksFull } from '../membership/storage-room.ts';
import type { Roster } from '../peer/roster/roster.ts';
import type { OwnRing } from '../ring/open-ring.ts';
import { parsePlace, spreadCaps } from '../ring/zone.ts';
import type { AgentHosts } from './parts.ts';
import type { Spread } from './spread.ts';

/** Hosts that are considered for one log. */
const candidatesMax = 12;

export const openHosts = ({
  ring,
  members,
  roster,
}: {
  readonly ring: OwnRing;
  readonly members: Members;
  readonly roster: Pick<Roster, 'list' | 'removed'>;
}): AgentHosts => {
  const { self } = ring;
  let newest = { version: -1, zones: new Map<HostId, string>(), caps: { perZone: 1, perRack: 1 } };
  const layout = (): typeof newest => {
    if (newest.version === ring.newest) return newest;
    const { members: owners, replicas } = ring.describe();
    const places = owners.flatMap(({ zone, capacityBytes }) => (capacityBytes > 0 ? parsePlace(zone) : []));
    const zones = new Map(owners.map(({ hostId, zone }) => [hostId, zone]));
    newest = { version: ring.newest, zones, caps: spreadCaps(places, Math.max(1, replicas)) };
    return newest;
  };
  const isLeaving = (host: HostId): boolean => !layout().zones.has(host);
  const zoneOf = (host: HostId): string => layout().zones.get(host) ?? members.get(host)?.card?.zone ?? host;
  let ringChanges = 0;
  ring.onChange(() => {
    ringChanges += 1;
  });
  const layoutOf = (): string => `${ring.newest} ${ringChanges}`;
  const basisOf = (): string =>
    [
      layoutOf(),
      ...members.list().map(({ hostId }) => `${hostId} ${members.isReachable(hostId)} ${zoneOf(hostId)}`),
    ].join();
  const spreadOf = (): Spread => ({
    ...layout().caps,
    zones: Object.fromEntries([
      ...members.list().map(({ hostId }) => [hostId, zoneOf(hostId)]),
      ...layout().zones,
    ]),
  });
  return {
    self,
    isLeaving,
    areFull: derived(members, () => areChunkDisksFull(members)),
    all: () => roster.list().map(({ hostId }) => hostId),
    isReachable: (host) => host === self || members.isReachable(host),
    removed: () => roster.removed(),
    isRemoved: (host) => roster.removed().includes(host),
    placement(diskId) {
      const partition = ring.partitionOf(diskId);
      const set = ring.ownerSets(partition).at(-1);
      const wide = ring.wideOwners(partition, candidatesMax).at(-1)?.owners ?? [];
      const usable = [...new Set([...wide, ...(set?.owners ?? [])])].filter(
        (host) => host !== self && members.isReachable(host),
      );
      return {
        others: [...usable.filter((host) => !isLeaving(host)), ...usable.filter(isLeaving)],
        copies: set?.owners.length ?? 1,
        quorum: set?.quorum ?? 1,
      };
    },
    spread: derived(members, spreadOf, layoutOf),
    placementBasis: derived(members, basisOf, layoutOf),
    leads: (key) =>
      firstAble(
        members,
        ring.owners(ring.partitionOf(key)).filter((host) => host === self || members.isReachable(host)),
      ) === self,
  };
};
