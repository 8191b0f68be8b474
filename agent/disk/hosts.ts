/** Where logs go: to reachable hosts of the newest layout, in different zones where possible. */

import type { HostId } from '../../proto/ids.ts';
import { derived } from '../membership/derived.ts';
import { firstAble } from '../membership/duty.ts';
import type { Members } from '../membership/port.ts';
import { areChunkDisksFull } from '../membership/storage-room.ts';
import type { Roster } from '../peer/roster/roster.ts';
import type { OwnRing } from '../ring/open-ring.ts';
import type { AgentHosts } from './parts.ts';

/** Hosts that are considered for one log. */
const candidatesMax = 12;

export const openHosts = ({
  ring,
  members,
  roster,
}: {
  readonly ring: OwnRing;
  readonly members: Members;
  readonly roster: Pick<Roster, 'has' | 'list'>;
}): AgentHosts => {
  const { self } = ring;
  let layout = { version: -1, hosts: new Set<string>() };
  const isInLayout = (host: HostId): boolean => {
    if (layout.version !== ring.newest)
      layout = { version: ring.newest, hosts: new Set(ring.describe().members.map(({ hostId }) => hostId)) };
    return layout.hosts.has(host);
  };
  const isLeaving = (host: HostId): boolean => !isInLayout(host);
  const zoneOf = (host: HostId): string | undefined => members.get(host)?.card?.zone;
  const newZonesFirst = (hosts: readonly HostId[]): HostId[] => {
    const zones = new Set([zoneOf(self)]);
    const first = hosts.filter((host) => !zones.has(zoneOf(host)) && zones.add(zoneOf(host)));
    return [...first, ...hosts.filter((host) => !first.includes(host))];
  };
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
  return {
    self,
    isLeaving,
    areFull: derived(members, () => areChunkDisksFull(members)),
    all: () => roster.list().map(({ hostId }) => hostId),
    isReachable: (host) => host === self || members.isReachable(host),
    isRemoved: (host) => !roster.has(host),
    placement(diskId) {
      const partition = ring.partitionOf(diskId);
      const set = ring.ownerSets(partition).at(-1);
      const wide = ring.wideOwners(partition, candidatesMax).at(-1)?.owners ?? [];
      const usable = [...new Set([...wide, ...(set?.owners ?? [])])].filter(
        (host) => host !== self && members.isReachable(host),
      );
      return {
        others: [...newZonesFirst(usable.filter((host) => !isLeaving(host))), ...usable.filter(isLeaving)],
        copies: set?.owners.length ?? 1,
        quorum: set?.quorum ?? 1,
      };
    },
    placementBasis: derived(members, basisOf, layoutOf),
    leads: (key) =>
      firstAble(
        members,
        ring.owners(ring.partitionOf(key)).filter((host) => host === self || members.isReachable(host)),
      ) === self,
  };
};
