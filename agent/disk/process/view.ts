/** What a disk process knows of the cluster. Its agent pushes each change, and it keeps the last while the agent is away. */
import { isDeepStrictEqual } from 'node:util';
import type { HostId } from '../../../proto/ids.ts';
import type { ChunkPlacement } from '../../chunk/port.ts';
import type { AgentHosts, Hosts } from '../parts.ts';
import type { Spread } from '../spread.ts';

type Placement = ReturnType<Hosts['placement']>;

export interface View {
  readonly self: HostId;
  readonly roster: readonly HostId[];
  /** Undefined from an agent of a release before 0.12.0. */
  readonly removed?: readonly HostId[];
  readonly unreachable: readonly HostId[];
  readonly leaving: readonly HostId[];
  readonly spread?: Spread | undefined;
  readonly areFull: boolean;
  /** Of the disks that the process exports. */
  readonly placements: readonly (readonly [string, Placement])[];
  readonly chunkPlacement: ChunkPlacement;
  /** For the process's entry file. The engine does not look at it. */
  readonly details: unknown;
}

type HostStates = Pick<View, 'roster' | 'unreachable' | 'leaving' | 'spread'>;
type ViewOf = (diskIds: readonly string[], rest: Pick<View, 'chunkPlacement' | 'details'>) => View;

/**
 * A view is made for each register that the process reads. For the same array of disks and the same state of the hosts it
 * has the same array of placements, so neither making nor comparing it takes longer with more disks.
 */
export const openViews = (hosts: AgentHosts): ViewOf => {
  let last: { basis: string; diskIds: readonly string[]; placements: View['placements'] } | undefined;
  const placementsOf = (diskIds: readonly string[]): View['placements'] => {
    const basis = hosts.placementBasis();
    if (last?.basis === basis && last.diskIds === diskIds) return last.placements;
    const known = new Map(last?.basis === basis ? last.placements : []);
    last = { basis, diskIds, placements: diskIds.map((id) => [id, known.get(id) ?? hosts.placement(id)]) };
    return last.placements;
  };
  let seen: { readonly basis: string; readonly states: HostStates } | undefined;
  const statesOf = (): HostStates => {
    // The roster can change while the basis does not.
    const roster = hosts.all();
    const basis = hosts.placementBasis();
    if (seen?.basis !== basis || !isDeepStrictEqual(seen.states.roster, roster)) {
      const unreachable = roster.filter((host) => !hosts.isReachable(host));
      const leaving = roster.filter(hosts.isLeaving);
      seen = { basis, states: { roster, unreachable, leaving, spread: hosts.spread() } };
    }
    return seen.states;
  };
  return (diskIds, rest) => ({
    self: hosts.self,
    ...statesOf(),
    removed: hosts.removed(),
    areFull: hosts.areFull(),
    placements: placementsOf(diskIds),
    ...rest,
  });
};

/** Without a placement no log can be started, rather than one with too few copies. */
const nowhere = { others: [], copies: 1, quorum: 2 };

const indexOf = (view: View) => ({
  view,
  roster: new Set(view.roster),
  unreachable: new Set(view.unreachable),
  placements: new Map(view.placements),
});

export const hostsOf = (view: () => View): Hosts => {
  let indexed = indexOf(view());
  const index = (): typeof indexed => {
    if (indexed.view !== view()) indexed = indexOf(view());
    return indexed;
  };
  const isRostered = (host: HostId): boolean => index().roster.has(host);
  return {
    self: view().self,
    isRemoved: (host) => view().removed?.includes(host) ?? !isRostered(host),
    areFull: () => view().areFull,
    all: () => view().roster,
    spread: () => view().spread,
    isReachable: (host) => isRostered(host) && !index().unreachable.has(host),
    isLeaving: (host) => !isRostered(host) || view().leaving.includes(host),
    placement: (diskId) => index().placements.get(diskId) ?? nowhere,
    // Periodic work on other hosts' disks is the agent's.
    leads: () => false,
  };
};
