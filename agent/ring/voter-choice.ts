/**
 * Which hosts vote, on the layout and on the roster alike. They are spread over zones and racks as replicas are.
 * Every host must compute the same voters of a layout: changing anything here needs a new format level.
 */
import type { HostId } from '../../proto/ids.ts';
import { acceptorsMax } from './limits.ts';
import { type Place, parsePlace, spreadCaps } from './zone.ts';

export interface Candidate {
  readonly hostId: string;
  readonly zone: string;
}

/** The most voters that keep their majority without any one zone. With fewer than three zones no number does, and all seats are filled. */
const countSeats = (places: readonly Place[]): number => {
  const most = Math.min(places.length, acceptorsMax);
  for (let seats = most; seats >= 3; seats--) if (spreadCaps(places, seats).perZone < seats / 2) return seats;
  return most;
};

/** The first candidates that the spread allows. Voters that are spread well, and come first, are chosen again. */
export const chooseVoters = (candidates: readonly Candidate[]): HostId[] => {
  const placed = candidates.map(({ hostId, zone }) => ({ hostId: hostId as HostId, ...parsePlace(zone) }));
  const seats = countSeats(placed);
  const { perZone, perRack } = spreadCaps(placed, seats);
  const chosen: typeof placed = [];
  for (const host of placed) {
    if (chosen.length === seats) break;
    const inZone = chosen.filter(({ zone }) => zone === host.zone);
    const inRack = inZone.filter(({ rack }) => rack === host.rack);
    if (inZone.length < perZone && inRack.length < perRack) chosen.push(host);
  }
  return chosen.map(({ hostId }) => hostId);
};
