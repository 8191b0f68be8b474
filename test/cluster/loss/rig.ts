/** Clusters with the owners that the real assignment gives them. */
import { knownQuorums } from '../../../agent/cluster/loss/quorums.ts';
import { majorityOf } from '../../../agent/register/voters.ts';
import { assign, loadsOf, ownerIndexesOf } from '../../../agent/ring/assign.ts';
import { quorumOf } from '../../../agent/ring/owner-index.ts';

const partitionBits = 6;

export const ec = (data, parity) => ({ name: `ec-${data}-${parity}`, data, parity });

/** Hosts are h1, h2 and so on, unless `ids` says otherwise. All of them vote, unless `voters` does. */
export const clusterOf = (
  zones,
  {
    ids = zones.map((_, at) => `h${at + 1}`),
    capacities = [],
    replicas = 3,
    codes = [],
    voters = ids,
    rosterVoters = voters,
  } = {},
) => {
  const owners = zones.map((zone, at) => {
    const capacityBytes = capacities[at] ?? 1e12;
    return { hostId: ids[at], zone, capacityBytes, weight: capacityBytes };
  });
  const assignments = new Map();
  const assigned = (width) => {
    if (!assignments.has(width)) assignments.set(width, assign(owners, width, partitionBits));
    return assignments.get(width);
  };
  const ownersOf = (partition, width) =>
    Array.from(ownerIndexesOf(assigned(width), partition), (at) => assigned(width).hosts[at]);
  const ordinary = assigned(replicas);
  const ring = {
    newest: 4,
    partitionCount: 2 ** partitionBits,
    rowPartitionCount: 2 ** partitionBits,
    ownerSets: (partition) => [
      { layoutVersion: 4, owners: ownersOf(partition, replicas), quorum: quorumOf(ordinary.replicas) },
    ],
    wideOwners: (partition, width) => [{ layoutVersion: 4, owners: ownersOf(partition, width), gone: [] }],
    voters: () => majorityOf(voters),
  };
  const layout = {
    newest: 4,
    settled: true,
    replicas: ordinary.replicas,
    replicasWanted: replicas,
    members: owners.map(({ weight: _, ...owner }) => ({
      ...owner,
      partitions: loadsOf(ordinary)[ordinary.hosts.indexOf(owner.hostId)] ?? 0,
    })),
  };
  return {
    ids,
    ring,
    layout,
    quorums: knownQuorums(ring, { voters: () => majorityOf(rosterVoters) }, codes),
  };
};
