/** How much storage a host offers while some of its disks are emptied, and whether their data has anywhere to go. */
import { MiB } from '../../../proto/units.ts';
import type { Member, Members } from '../../membership/port.ts';
import { parsePlace } from '../../ring/zone.ts';

/**
 * What a host offers when all its disks are failing. The layout then gives it only what no other host can take.
 * With 0 it would become a witness, and in a cluster of three all data would lose a replica.
 */
export const tokenCapacityBytes = MiB;
/** The data may take these shares of the free space. It does not spread evenly over other hosts. */
const freeShareMax = { own: 0.8, others: 0.5 };

export const offeredBytes = (capacityBytes: number, remainingBytes: number): number =>
  Math.min(capacityBytes, Math.max(tokenCapacityBytes, Math.floor(remainingBytes)));

/**
 * Do the host's other disks and the other hosts have room for `bytes`? Disks of one age wear out together, so the data
 * that is leaving other failing hosts counts too. Other hosts take nothing unless they are enough for all replicas.
 * Where each zone stores one whole copy, the data stays in this host's zone.
 */
export const hasRoomFor = (
  members: Pick<Members, 'self' | 'list'>,
  replicas: number,
  bytes: number,
  ownFreeBytes: number,
): boolean => {
  let [needed, free, takers] = [bytes - freeShareMax.own * ownFreeBytes, 0, 0];
  if (needed <= 0) return true;
  const storing = members.list().filter(({ card }) => card?.capacityBytes);
  const zoneOf = ({ hostId, card }: Member): string => parsePlace(card?.zone ?? hostId).zone;
  const zones = [...Map.groupBy(storing, zoneOf).values()];
  const own =
    zones.length === replicas && zones.find((hosts) => hosts.some(({ hostId }) => hostId === members.self));
  for (const { hostId, state, card, vitals } of own || storing) {
    if (hostId === members.self || !card || !vitals) continue;
    if (card.capacityBytes === tokenCapacityBytes) needed += vitals.storageUsedBytes;
    else if (state === 'alive') [free, takers] = [free + vitals.storageFreeBytes, takers + 1];
  }
  const takersMin = own ? 1 : replicas;
  return takers >= takersMin && needed <= freeShareMax.others * free;
};
