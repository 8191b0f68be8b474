/** Which hosts unlock a host, and how many of them it needs. Pure. */
import { type Static, Type } from 'typebox';

/** With the host itself they are seven, as the roster's voters are. Each costs about 0.1 s of CPU in an unlock. */
export const peersMax = 6;

const Coordinate = Type.String({ pattern: '^[\\w-]{1,100}$' });

export const Peer = Type.Object({
  hostId: Type.String(),
  url: Type.String({ pattern: '^http://[\\d.]{7,15}:\\d{1,5}$' }),
  /** Of the cluster's keys, when this key was made. */
  generation: Type.Integer({ minimum: 0 }),
  key: Type.Object({ x: Coordinate, y: Coordinate }),
});
export type Peer = Static<typeof Peer>;

export const addressOf = ({ url }: Peer): string => url.replace(/^http:\/\/|:\d+$/g, '');

/** What a look at another host has found. */
export interface Sighting {
  readonly hostId: string;
  /** Its key that is served now, or else the one in the present binding. */
  readonly peer: Peer | undefined;
  readonly isServed: boolean;
  /** Its Tang would not start without an operator. */
  readonly needsOperator: boolean;
  /** What is wrong, although its agent is up. */
  readonly fault: string | undefined;
}

/** With the host itself, a majority. */
export const thresholdOf = (peerCount: number): number => Math.ceil(peerCount / 2);

/** Among a host and its peers. It then unlocks without any one zone, and not with its own alone. */
const hostsPerZoneMax = peersMax - thresholdOf(peersMax);

/**
 * The hosts that follow `self` in the circle of ids, so that each serves about as many as it asks. Those of a zone that has its
 * share already come last. Then its present peers.
 */
export const candidatesOf = <Id extends string>(
  self: Id,
  roster: readonly Id[],
  bound: readonly Peer[],
  zoneOf: (id: Id) => string,
): Id[] => {
  const sorted = roster.toSorted();
  const circle = [...sorted.filter((id) => id > self), ...sorted.filter((id) => id < self)];
  const zones = [...Map.groupBy([self, ...circle], zoneOf).values()];
  const surplus = new Set(zones.flatMap((ids) => ids.slice(hostsPerZoneMax)));
  return [...circle.filter((id) => !surplus.has(id)), ...circle.filter((id) => surplus.has(id))].filter(
    (id, at) => at < 2 * peersMax || bound.some(({ hostId }) => hostId === id),
  );
};

/** Whether the first candidates are enough, also if one more of them fails. */
export const areEnough = (seen: readonly Sighting[]): boolean =>
  seen.every(({ peer }) => peer) && seen.filter(({ isServed }) => isServed).length > thresholdOf(peersMax);

/** A silent peer stays unless another takes its place, so that an outage never lowers the threshold. */
export const choosePeers = (seen: readonly Sighting[]): Peer[] =>
  seen
    .toSorted((a, b) => Number(b.isServed) - Number(a.isServed))
    .flatMap(({ peer }) => peer ?? [])
    .slice(0, peersMax)
    .sort((a, b) => (a.hostId < b.hostId ? -1 : 1));
