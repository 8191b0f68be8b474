/**
 * Which hosts may keep the copies of one log: those that may own one partition. The limits also hold while a zone is
 * down. The log then has fewer copies, because two in one zone could confirm a flush that no other zone has. Pure.
 */
import type { HostId } from '../../proto/ids.ts';
import { parsePlace, type SpreadCaps } from '../ring/zone.ts';

export interface Spread extends SpreadCaps {
  /** By host, as in the setting `zone`. */
  readonly zones: Readonly<Record<HostId, string>>;
}

export const isSpread = ({ zones, perZone, perRack }: Spread, hosts: readonly HostId[]): boolean => {
  const places = hosts.map((host) => parsePlace(zones[host] ?? host));
  return places.every(
    ({ zone, rack }) =>
      places.filter((place) => place.zone === zone).length <= perZone &&
      places.filter((place) => place.rack === rack).length <= perRack,
  );
};
