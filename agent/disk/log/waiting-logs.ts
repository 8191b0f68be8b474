/**
 * Logs whose quorum was on hosts that are down. Their last flushes may be nowhere else, so recovery waits, and notes the
 * hosts in the disk's register. Only an operator can decide to go on without them.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { ReadOptions } from '../../table/port.ts';
import { paced } from '../../table/rows/paced.ts';
import type { Parts } from '../parts.ts';
import { type DiskRecord, requireReady, type Segment, shardOf, shards } from '../record.ts';
import { type LogPlace, placeOf } from './placement.ts';

const shardsAtOnce = 8;

export interface WaitingLog {
  readonly diskId: string;
  readonly projectId: string;
  /** Who wrote it, or waits to. */
  readonly writerId: string | undefined;
  readonly hosts: readonly HostId[];
}

export interface WaitingLogs {
  /** The segments of all disks, but for those that an operator has given up. Throws QUORUM_MISSED. */
  openLogs(options?: ReadOptions): Promise<(LogPlace & { readonly isWaiting: boolean })[]>;
  ownerOf(
    diskId: string,
    options?: ReadOptions,
  ): Promise<Pick<WaitingLog, 'projectId' | 'writerId'> | undefined>;
  /** Among the disks that this host looks after. It reads all their records. */
  waitingLogs(signal: AbortSignal): Promise<WaitingLog[]>;
  /**
   * Lets recovery go on from the copies that are left. Resolves with the hosts that were given up. Throws NOT_FOUND, and
   * CONFLICT if no recovery waits or one of the hosts is up. `nameOf` is for those messages.
   */
  giveUpLog(diskId: string, nameOf: (host: HostId) => string): Promise<readonly HostId[]>;
}

const hostsIn = ({ segments }: DiskRecord, field: 'waitsFor' | 'givenUp'): HostId[] => [
  ...new Set(segments.flatMap((segment) => segment[field] ?? [])),
];

/** In every segment, because recovery has only come as far as the first that waits. */
const giveUp = ({ waitsFor: _, ...segment }: Segment, hosts: readonly HostId[]): Segment => ({
  ...segment,
  givenUp: [...new Set([...(segment.givenUp ?? []), ...hosts])],
});

/** `poke` starts the recovery of a disk that no export waits for. */
export const openWaitingLogs = (
  { runtime, records, hosts }: Pick<Parts, 'runtime' | 'records' | 'hosts'>,
  poke: (diskId: string) => void,
): WaitingLogs => ({
  async openLogs(options) {
    const logsIn = async (shard: string) =>
      (await Array.fromAsync(records.list(shard, options))).flatMap(({ id, segments }) =>
        segments.flatMap((segment) =>
          segment.givenUp && !segment.waitsFor
            ? []
            : { ...placeOf(id, segment), isWaiting: !!segment.waitsFor },
        ),
      );
    return (await mapLimit(shards, shardsAtOnce, logsIn)).flat();
  },
  async ownerOf(diskId, options) {
    for await (const { id, projectId, lastWriter } of records.list(shardOf(diskId), {
      ...options,
      prefix: diskId,
    }))
      if (id === diskId) return { projectId, writerId: lastWriter?.id };
    return undefined;
  },
  async waitingLogs(signal) {
    const found: WaitingLog[] = [];
    for (const shard of shards.filter((each) => hosts.leads(each)))
      for await (const record of paced(runtime.timers, records.list(shard), signal)) {
        const { id: diskId, projectId, lastWriter } = record;
        const awaited = hostsIn(record, 'waitsFor').filter((host) => !hosts.isRemoved(host));
        if (awaited.length > 0 && !awaited.some(hosts.isReachable))
          found.push({ diskId, projectId, writerId: lastWriter?.id, hosts: awaited });
      }
    return found;
  },
  async giveUpLog(diskId, nameOf) {
    const refuse = (why: string): never => {
      throw new ShoalError('CONFLICT', `Cannot give up the log of disk ${diskId}: ${why}`);
    };
    const changed = await records.change(diskId, (current) => {
      const record = requireReady(diskId, current);
      const awaited = hostsIn(record, 'waitsFor');
      // A repeated request, whose first answer may have been lost.
      if (awaited.length === 0 && hostsIn(record, 'givenUp').length > 0) return record;
      if (awaited.length === 0)
        refuse('it is not waiting for a host that is down. "shoal health" names the disks that are');
      const up = awaited.find((host) => hosts.isReachable(host));
      if (up) refuse(`${nameOf(up)} answers, and the disk will recover from its copy`);
      return { ...record, segments: record.segments.map((segment) => giveUp(segment, awaited)) };
    });
    poke(diskId);
    return hostsIn(changed, 'givenUp');
  },
});
