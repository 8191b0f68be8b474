/** What a disk process knows of the cluster. Its agent pushes each change, and it keeps the last while the agent is away. */
import type { HostId } from '../../../proto/ids.ts';
import type { ChunkPlacement } from '../../chunk/port.ts';
import type { Hosts } from '../parts.ts';

export interface View {
  readonly self: HostId;
  readonly roster: readonly HostId[];
  readonly unreachable: readonly HostId[];
  readonly leaving: readonly HostId[];
  readonly areFull: boolean;
  /** Of the disks that the process exports. */
  readonly placements: readonly (readonly [string, ReturnType<Hosts['placement']>])[];
  readonly chunkPlacement: ChunkPlacement;
  /** For the process's entry file. The engine does not look at it. */
  readonly details: unknown;
}

export const viewOf = (
  hosts: Hosts,
  diskIds: Iterable<string>,
  rest: Pick<View, 'chunkPlacement' | 'details'>,
): View => {
  const roster = hosts.all().filter((host) => !hosts.isRemoved(host));
  return {
    self: hosts.self,
    roster,
    unreachable: roster.filter((host) => !hosts.isReachable(host)),
    leaving: roster.filter(hosts.isLeaving),
    areFull: hosts.areFull(),
    placements: Array.from(diskIds, (id) => [id, hosts.placement(id)]),
    ...rest,
  };
};

/** Without a placement no log can be started, rather than one with too few copies. */
const nowhere = { others: [], copies: 1, quorum: 2 };

export const hostsOf = (view: () => View): Hosts => {
  const isRemoved = (host: HostId): boolean => !view().roster.includes(host);
  return {
    self: view().self,
    isRemoved,
    areFull: () => view().areFull,
    all: () => view().roster,
    isReachable: (host) => !isRemoved(host) && !view().unreachable.includes(host),
    isLeaving: (host) => isRemoved(host) || view().leaving.includes(host),
    placement: (diskId) => view().placements.find(([id]) => id === diskId)?.[1] ?? nowhere,
    // Periodic work on other hosts' disks is the agent's.
    leads: () => false,
  };
};
