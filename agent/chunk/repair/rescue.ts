/**
 * Restores copies for a layout that cannot settle. With two owners of a partition down, the next version is never fenced,
 * so its sync never begins. Chunks are immutable and need no fence: the new owners queue what the surviving owners have.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import type { Partition, Ring, Syncer } from '../../ring/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { compareRetryMs } from '../limits.ts';
import { restTimes } from './comparisons.ts';

/** For each other owner in an older version, the partitions that it shares with this host's place in `layoutVersion`. */
const sourcesOf = (ring: Ring, layoutVersion: number): Map<HostId, Partition[]> => {
  const sources = new Map<HostId, Partition[]>();
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    const sets = ring.ownerSets(partition);
    if (!sets.some((set) => set.layoutVersion === layoutVersion && set.owners.includes(ring.self))) continue;
    const older = sets.flatMap((set) => (set.layoutVersion < layoutVersion ? set.owners : []));
    for (const host of new Set(older)) {
      const partitions = sources.get(host) ?? [];
      partitions.push(partition);
      if (host !== ring.self) sources.set(host, partitions);
    }
  }
  return sources;
};

export const chunkRescue =
  (
    {
      runtime,
      ring,
      members,
      compare,
    }: {
      readonly runtime: Pick<Runtime, 'clock' | 'timers' | 'log'>;
      readonly ring: Ring;
      readonly members: Pick<Members, 'isReachable'>;
      /** Queues what the other host has and this one lacks. */
      compare(host: HostId, partitions: readonly Partition[], signal: AbortSignal): Promise<void>;
    },
    { everyMs }: { readonly everyMs: number },
  ): NonNullable<Syncer['rescue']> =>
  async (layoutVersion, signal) => {
    const { clock, timers, log } = runtime;
    const sources = sourcesOf(ring, layoutVersion);
    // The regular comparisons cover only the oldest version, so these repeat for as long as the layout waits.
    const dueAtMs = new Map<HostId, number>();
    for (; ; await timers.sleep(Math.min(everyMs, compareRetryMs), signal))
      for (const [host, partitions] of sources) {
        const startMs = clock.monotonicMs();
        if (!members.isReachable(host) || startMs < (dueAtMs.get(host) ?? startMs)) continue;
        try {
          await compare(host, partitions, signal);
          const restMs = Math.max(everyMs, restTimes * sources.size * (clock.monotonicMs() - startMs));
          dueAtMs.set(host, clock.monotonicMs() + restMs);
        } catch (thrown) {
          signal.throwIfAborted();
          log.info('cannot compare chunks with another replica', { host, thrown });
        }
      }
  };
