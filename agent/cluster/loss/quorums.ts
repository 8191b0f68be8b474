/** The quorums that the cluster has now. Pure. */
import type { HostId } from '../../../proto/ids.ts';
import type { LogPlace } from '../../disk/log/placement.ts';
import type { Voters } from '../../register/voters.ts';
import type { Ring } from '../../ring/port.ts';
import type { Quorum } from './without.ts';

/** An erasure code that stored data uses. */
export interface CodeInUse {
  readonly name: string;
  readonly data: number;
  readonly parity: number;
}

type Owners = Pick<Ring, 'newest' | 'partitionCount' | 'rowPartitionCount' | 'ownerSets' | 'wideOwners'>;

interface Voting {
  voters(): Voters;
}

const votes = (kind: Quorum['kind'], of: string, { hosts, quorum }: Voters): Quorum => ({
  kind,
  of,
  hosts,
  toWork: quorum,
  toKeep: 0,
});

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** The partitions of every live version, and the voters on the next. */
export const layoutQuorums = (ring: Owners & Voting): Quorum[] => [
  votes('layout', String(ring.newest), ring.voters()),
  ...upTo(ring.rowPartitionCount)
    .flatMap((partition) => ring.ownerSets(partition))
    .map(
      ({ layoutVersion, owners, quorum }): Quorum => ({
        kind: 'partition',
        of: String(layoutVersion),
        hosts: owners,
        toWork: quorum,
        toKeep: owners.length - quorum + 1,
      }),
    ),
];

/** With fewer hosts than fragments, the order begins again. A stripe is written to one host more than it is read from. */
const stripeQuorums = (ring: Owners, { name, data, parity }: CodeInUse): Quorum[] =>
  upTo(ring.partitionCount)
    .flatMap((partition) => ring.wideOwners(partition, data + parity))
    .map(({ owners, gone }) => {
      const hosts = upTo(data + parity)
        .flatMap((fragment) => owners[fragment % owners.length] ?? [])
        .filter((host) => !gone.includes(host));
      const toWork = owners.length < data + parity ? hosts.length : Math.min(hosts.length, data + 1);
      return { kind: 'stripe', of: name, hosts, toWork, toKeep: Math.min(hosts.length, data) };
    });

/** All that every host knows without asking another. */
export const knownQuorums = (
  ring: Owners & Voting,
  roster: Voting,
  codes: readonly CodeInUse[],
): Quorum[] => [
  ...layoutQuorums(ring),
  votes('roster', '', roster.voters()),
  ...codes.flatMap((code) => stripeQuorums(ring, code)),
];

/** A takeover must seal so many copies that one of them has every flush. */
export const logQuorum = ({ diskId, holders, quorum }: LogPlace): Quorum => {
  const needed = holders.length - quorum + 1;
  return { kind: 'log', of: diskId, hosts: holders, toWork: needed, toKeep: needed };
};

export const unlockQuorum = (host: HostId, peers: Voters): Quorum => votes('unlock', host, peers);
