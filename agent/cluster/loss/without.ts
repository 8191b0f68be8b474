/**
 * What stops or is lost without some hosts. Health and the guards of removal, expiry, drain, maintenance, reboot and upgrade all
 * ask this one function, about the real owners and voters. Counting hosts would not do: two may share everything or nothing. Pure.
 */
import type { HostId } from '../../../proto/ids.ts';

export type IsAway = (host: HostId) => boolean;

/** Hosts that hold or decide one thing together. */
export interface Quorum {
  readonly kind: 'partition' | 'stripe' | 'log' | 'layout' | 'roster' | 'unlock';
  /** The layout version, the erasure code, the disk, or the host that is unlocked. */
  readonly of: string;
  /** A host stands here once for each copy, fragment or vote that it has. */
  readonly hosts: readonly HostId[];
  /** With fewer of them, the thing stops. */
  readonly toWork: number;
  /** With fewer of them, acknowledged writes may be on none. */
  readonly toKeep: number;
}

/** The names of the servers that would fail over and find no room. */
export type Stranded = (isAway: IsAway) => readonly string[];

export interface Loss {
  readonly stopped: readonly Quorum[];
  /** For good, if the hosts never return. Each is among the stopped ones too. */
  readonly lost: readonly Quorum[];
  readonly stranded: readonly string[];
}

export type Without = (isAway: IsAway) => Loss;

/** An answer looks only at the quorums of the hosts that are away, so it can be asked for every host. */
export const lossOf = (quorums: readonly Quorum[], stranded: Stranded = () => []): Without => {
  const byHost = new Map<HostId, Quorum[]>();
  for (const quorum of quorums)
    for (const host of quorum.hosts) byHost.get(host)?.push(quorum) ?? byHost.set(host, [quorum]);
  return (isAway) => {
    const awayCounts = new Map<Quorum, number>();
    for (const [host, own] of byHost)
      if (isAway(host)) for (const quorum of own) awayCounts.set(quorum, (awayCounts.get(quorum) ?? 0) + 1);
    const below = (need: 'toWork' | 'toKeep'): Quorum[] =>
      [...awayCounts].flatMap(([quorum, away]) => (quorum.hosts.length - away < quorum[need] ? quorum : []));
    return { stopped: below('toWork'), lost: below('toKeep'), stranded: stranded(isAway) };
  };
};

export const ofKind = (quorums: readonly Quorum[], ...kinds: Quorum['kind'][]): Quorum[] =>
  quorums.filter(({ kind }) => kinds.includes(kind));

/** The data that cannot be read. Writes with an erasure code stop earlier, as its policy says. */
export const unreadableIn = ({ stopped, lost }: Loss): Quorum[] => [
  ...ofKind(stopped, 'partition'),
  ...ofKind(lost, 'stripe', 'log'),
];

export const awayIn = (quorums: readonly Quorum[], isAway: IsAway): HostId[] =>
  [...new Set(quorums.flatMap(({ hosts }) => hosts))].filter(isAway);
