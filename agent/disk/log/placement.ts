/** Creating and dropping the copies of a segment. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { logCallMs } from '../limits.ts';
import type { Hosts, Parts } from '../parts.ts';
import type { Copy, DiskRecord, Segment } from '../record.ts';
import { isSpread } from '../spread.ts';
import type { EngineParts } from './engine-parts.ts';

/** Best effort. A host that misses it drops its copy in its next sweep. */
export const dropCopies = ({ calls }: Parts, copies: readonly Copy[]): void => {
  for (const { hostId, name } of copies) calls.ask(hostId, 'drop', { name }).catch(() => {});
};

const mayShare = (hosts: Hosts, holders: readonly HostId[]): boolean => {
  const spread = hosts.spread();
  return !spread || isSpread(spread, holders);
};

/** Hosts in `avoid` are asked last. Throws QUORUM_MISSED and DISK_FULL. */
export const createSegment = async (
  parts: EngineParts,
  disk: DiskRecord,
  avoid: readonly HostId[] = [],
): Promise<Segment> => {
  const { hosts, calls } = parts;
  const { others, copies: wanted, quorum } = hosts.placement(disk.id);
  const candidates = others.toSorted((a, b) => Number(avoid.includes(a)) - Number(avoid.includes(b)));
  const errors: unknown[] = [];
  const holders = new Set([hosts.self]);
  const takeCandidate = (): HostId | undefined => {
    const at = candidates.findIndex((host) => mayShare(hosts, [...holders, host]));
    const [host] = at < 0 ? [] : candidates.splice(at, 1);
    if (host) holders.add(host);
    return host;
  };
  const createElsewhere = async (): Promise<Copy[]> => {
    for (let hostId = takeCandidate(); hostId; hostId = takeCandidate())
      try {
        return [{ hostId, ...(await calls.ask(hostId, 'create', { diskId: disk.id }, logCallMs)) }];
      } catch (error) {
        holders.delete(hostId);
        errors.push(error);
      }
    return [];
  };
  const [name, ...remote] = await Promise.all([
    parts.copies.create(disk.id),
    ...Array.from({ length: wanted - 1 }, createElsewhere),
  ]);
  const copies: Segment['copies'] = [{ hostId: hosts.self, name }, ...remote.flat()];
  if (copies.length >= quorum) return { ...parts.cipher.salted(disk.projectId), copies, quorum };
  dropCopies(parts, copies);
  throw new ShoalError(
    errors.some((error) => hasCode(error, 'DISK_FULL')) ? 'DISK_FULL' : 'QUORUM_MISSED',
    `Cannot start a log for disk ${disk.id}: ${copies.length} of the ${quorum} hosts that it needs can keep one`,
    { cause: errors[0] },
  );
};

/** Where a segment is. The writer's host comes first. */
export interface LogPlace {
  readonly diskId: string;
  readonly holders: readonly HostId[];
  readonly quorum: number;
}

export const placeOf = (diskId: string, { copies, quorum }: Segment): LogPlace => ({
  diskId,
  holders: copies.map(({ hostId }) => hostId),
  quorum,
});

/** Whether the newest layout forbids it, and so cannot settle before the segment is compacted. */
export const mustMove = (hosts: Hosts, { diskId, holders, quorum }: LogPlace): boolean =>
  quorum < hosts.placement(diskId).quorum ||
  holders.slice(1).some(hosts.isLeaving) ||
  !mayShare(hosts, holders);

/** Whether a new segment would be on more or better hosts. */
export const isMisplaced = (hosts: Hosts, place: LogPlace): boolean => {
  const { others, copies, quorum } = hosts.placement(place.diskId);
  const isGood = (host: HostId): boolean => hosts.isReachable(host) && !hosts.isLeaving(host);
  const remote = place.holders.slice(1);
  const possible = [hosts.self];
  for (const host of others)
    if (possible.length < copies && isGood(host) && mayShare(hosts, [...possible, host])) possible.push(host);
  return (
    quorum !== place.quorum ||
    !mayShare(hosts, place.holders) ||
    remote.filter(isGood).length < possible.length - 1 ||
    remote.some((host) => hosts.isLeaving(host) && !others.includes(host))
  );
};
