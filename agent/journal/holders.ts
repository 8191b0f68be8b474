/**
 * Which hosts hold a host's logs: that host and the next ones in rendezvous order, in other zones where possible.
 *
 * Each host works this out from its own view of the members, so two hosts may disagree for a moment. That is safe:
 * a copy is deleted only on the word of its holders (`copies.ts`), and readers ask every host what it has.
 */
import type { HostId } from '../../proto/ids.ts';
import type { Members } from '../membership/port.ts';
import { rendezvousOrder, seedOf } from '../ring/rendezvous.ts';
import { parsePlace } from '../ring/zone.ts';
import type { Clock } from '../runtime/ports.ts';
import { holderCandidatesMax, holderLostMs, holdersPerLog } from './limits.ts';

/** How many levels two zones such as `dc1/rack2` share. */
const sharedLevels = (a: string, b: string): number => {
  const [left, right] = [a.split('/'), b.split('/')];
  const differs = left.findIndex((level, at) => level !== right[at]);
  return differs < 0 ? left.length : differs;
};

/** From this many zones up, the cluster must survive the loss of one. */
const zonesMin = 3;

/** The first hosts in the author's order. If the loss of one zone could take all of them, also the first from another. */
const candidatesOf = (author: HostId, zones: ReadonlyMap<HostId, string>): HostId[] => {
  const others = [...zones.keys()].filter((host) => host !== author);
  const order = rendezvousOrder(others, seedOf(author).first);
  const zoneOf = (host: HostId): string => parsePlace(zones.get(host) ?? '').zone;
  const hasZones = new Set(zones.keys().map(zoneOf)).size >= zonesMin;
  const outsider = hasZones ? order.find((host) => zoneOf(host) !== zoneOf(order[0] ?? host)) : undefined;
  return order.filter((host, at) => at < holderCandidatesMax || host === outsider);
};

/** `zones` has the zone of each host that can hold logs. The author need not be among them. */
export const chooseHolders = (author: HostId, zones: ReadonlyMap<HostId, string>): HostId[] => {
  let candidates = candidatesOf(author, zones);
  const holders = zones.has(author) ? [author] : [];
  const overlap = (host: HostId): number =>
    Math.max(0, ...holders.map((holder) => sharedLevels(zones.get(host) ?? '', zones.get(holder) ?? '')));
  while (holders.length < holdersPerLog) {
    const [best] = candidates.toSorted((a, b) => overlap(a) - overlap(b));
    if (best === undefined) break;
    holders.push(best);
    candidates = candidates.filter((host) => host !== best);
  }
  return holders;
};

export interface Holders {
  of(author: string): readonly HostId[];
  /** Takes a new look at the members. */
  refresh(): void;
}

/**
 * A host holds logs from its first start until it has been unreachable for `holderLostMs`. One whose zone the layout
 * holds stays a holder, unless that would leave a log with a single copy.
 */
export const trackHolders = (
  clock: Pick<Clock, 'monotonicMs'>,
  members: Members,
  heldHosts: () => readonly string[] = () => [],
): Holders => {
  const chosen = new Map<string, readonly HostId[]>();
  let lostAtMs = new Map<HostId, number>();
  let zones: Map<HostId, string> | undefined;
  let held = new Set<string>();

  const currentZones = (): Map<HostId, string> => {
    const nowMs = clock.monotonicMs();
    const all = members.list();
    const lost = all.filter(({ hostId }) => hostId !== members.self && !members.isReachable(hostId));
    lostAtMs = new Map(lost.map(({ hostId }) => [hostId, lostAtMs.get(hostId) ?? nowMs]));
    const isOverdue = (host: HostId): boolean => nowMs - (lostAtMs.get(host) ?? nowMs) >= holderLostMs;
    held = new Set(lost.length > 0 ? heldHosts().filter((host) => isOverdue(host as HostId)) : []);
    return new Map(
      all.flatMap(({ hostId, card }) =>
        card && (!isOverdue(hostId) || held.has(hostId)) ? [[hostId, card.zone]] : [],
      ),
    );
  };

  const choose = (author: HostId, among: ReadonlyMap<HostId, string>): HostId[] => {
    const holders = chooseHolders(author, among);
    if (holders.filter((host) => held.has(host)).length <= 1) return holders;
    return chooseHolders(author, new Map([...among].filter(([host]) => !held.has(host))));
  };

  return {
    of(author) {
      zones ??= currentZones();
      const holders = chosen.get(author) ?? choose(author as HostId, zones);
      chosen.set(author, holders);
      return holders;
    },
    refresh() {
      zones = undefined;
      chosen.clear();
    },
  };
};
