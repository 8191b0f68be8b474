/**
 * How full the cluster is, from the hosts' vitals. Running guests cannot wait for space, so the last of it is kept for them:
 * uploads, snapshots and new disks are refused earlier. Vitals are some seconds old.
 */
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { GiB, MiB } from '../../proto/units.ts';
import { derived } from './derived.ts';
import type { Member, Members } from './port.ts';

/** A host reaches a mark when its free space falls below this share of its storage, or below the bytes on a small disk. */
const fillMarks = {
  filling: { share: 0.2, bytes: GiB },
  nearlyFull: { share: 0.05, bytes: 256 * MiB },
} as const;

type FillMark = keyof typeof fillMarks;

type Hosts = Pick<Members, 'list'>;

const storesData = ({ state, card, vitals }: Member): boolean =>
  (state === 'alive' || state === 'suspect') && !!card?.capacityBytes && vitals !== undefined;

const hasChunkDisk = (member: Member): boolean => storesData(member) && !member.vitals?.hasNoChunkDisk;

const isAt = (mark: FillMark, { vitals }: Member): boolean => {
  const { storageFreeBytes: free = 0, storageUsedBytes: used = 0 } = vitals ?? {};
  return free < Math.max(fillMarks[mark].bytes, fillMarks[mark].share * (used + free));
};

export const hostsAt = (members: Hosts, mark: FillMark): Member[] =>
  members.list().filter((member) => hasChunkDisk(member) && isAt(mark, member));

/** How much more of its storage than the cluster's mean a host may have used before it counts as fuller. */
const fillSlack = 0.02;

export const fullerHosts = (members: Hosts): HostId[] => {
  const hosts = members
    .list()
    .filter(storesData)
    .map(({ hostId, vitals }) => {
      const { storageFreeBytes: free = 0, storageUsedBytes: used = 0 } = vitals ?? {};
      return { hostId, used, size: used + free };
    });
  const sumOf = (field: 'used' | 'size'): number => hosts.reduce((sum, host) => sum + host[field], 0);
  const shareMax = sumOf('used') / sumOf('size') + fillSlack;
  return hosts.flatMap(({ hostId, used, size }) => (used < size * shareMax ? [] : hostId));
};

/** A write needs two of its three hosts, and any two hosts may share data. With fewer than three, it needs all. */
export const isClusterFull = (members: Hosts): boolean => {
  const count = hostsAt(members, 'nearlyFull').length;
  return count > 1 || (count === 1 && members.list().filter(hasChunkDisk).length < 3);
};

/** Do many writes lack a quorum for that reason? A few such hosts in a large cluster must not stop all of it. */
const isWidespread = (members: Hosts, isFull: (member: Member) => boolean): boolean => {
  const hosts = members.list().filter(storesData);
  return hosts.filter(isFull).length >= (hosts.length < 3 ? 1 : Math.max(2, hosts.length / 4));
};

export const areChunkDisksFull = (members: Hosts): boolean =>
  isWidespread(members, ({ vitals }) => vitals?.storageFreeBytes === 0 && !vitals.hasNoChunkDisk);

export const areRecordDisksFull = (members: Hosts): boolean =>
  isWidespread(members, ({ vitals }) => vitals?.isRecordDiskFull === true);

export const isAnyRecordDiskTight = (members: Hosts): boolean =>
  members.list().some((member) => member.vitals?.isRecordDiskTight && storesData(member));

/** For requests that add records. `what` follows "Cannot". Throws DISK_FULL. */
export const requireRecordRoom = (members: Hosts, what = 'store this change'): void => {
  if (areRecordDisksFull(members))
    throw new ShoalError(
      'DISK_FULL',
      `Cannot ${what}: the cluster's storage is nearly full, and the rest is kept for reading and deleting. Delete data, or ask an admin to add space`,
    );
};

/** For paths that ask on every request: listing 200 hosts costs as much as a small upload. */
export const recentHosts = (members: Members): Hosts => ({ list: derived(members, () => members.list()) });

/** `what` follows "Cannot". Throws DISK_FULL. */
export const requireRoom = (members: Hosts, what: string): void => {
  if (isClusterFull(members))
    throw new ShoalError(
      'DISK_FULL',
      `Cannot ${what}: the cluster's storage is nearly full, and the rest is kept for running servers. Delete data, or ask an admin to add space`,
    );
  requireRecordRoom(members, what);
};

/** Passes bytes on for as long as the cluster has room. */
export async function* whileRoom(
  members: Hosts,
  what: string,
  source: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let uncheckedBytes = 0;
  for await (const piece of source) {
    uncheckedBytes += piece.length;
    if (uncheckedBytes >= MiB) {
      requireRoom(members, what);
      uncheckedBytes = 0;
    }
    yield piece;
  }
}
