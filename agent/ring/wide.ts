/**
 * Wide partitions hold the small records that every request needs. They are numbered after the ordinary partitions
 * and have five owners, so a quorum survives the loss of any two hosts (docs/design/wide-tables.md).
 * Every host must compute the same owners: changing anything here needs a new format level.
 */
import type { Layout } from '../../proto/message/layout.ts';
import { type Partitioning, splitsOf } from './growth.ts';
import { parsePlace, spreadCaps } from './zone.ts';

const wideReplicas = 5;
/** Enough to spread the load over 160 hosts, and few enough to add little to anti-entropy. */
const widePartitionsMax = 32;

/** The ordinary and the wide partitions together. Wide partitions are never split. */
export const rowPartitionsOf = (partitioning: Partitioning): number =>
  2 ** partitioning.partitionBits +
  Math.min(2 ** (partitioning.partitionBits - splitsOf(partitioning)), widePartitionsMax);

/**
 * Owners of a wide partition. It keeps the ordinary number if there are too few hosts, or if five owners would put a
 * majority into one zone or rack whose loss the ordinary partitions survive.
 */
export const wideReplicasOf = ({ members, replicas }: Pick<Layout, 'members' | 'replicas'>): number => {
  const places = members.filter(({ weight }) => weight > 0).map(({ zone }) => parsePlace(zone));
  if (replicas >= wideReplicas || places.length < wideReplicas) return replicas;
  const survives = (owners: number, unit: 'perZone' | 'perRack'): boolean =>
    spreadCaps(places, owners)[unit] < owners / 2;
  const isWorse = (['perZone', 'perRack'] as const).some(
    (unit) => survives(replicas, unit) && !survives(wideReplicas, unit),
  );
  return isWorse ? replicas : wideReplicas;
};
