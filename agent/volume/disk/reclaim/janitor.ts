/**
 * Background work on disks. A writer's host looks after the disks that it writes, and the host that deleted something
 * starts on it at once. Whatever they miss, the leader of the disk's shard finds in the registers.
 */
import { asShoalError, hasCode } from '../../../../proto/error.ts';
import { gate } from '../../../chunk/pacing/gate.ts';
import { startLoop } from '../../../chunk/pacing/loop.ts';
import type { LiveLog } from '../log/live-log.ts';
import { recoverLog } from '../log/recover.ts';
import type { Parts } from '../parts.ts';
import { type DiskRecord, shards } from '../record.ts';
import { evict } from '../takeover.ts';
import { needsReclaim, reclaim } from './reclaim.ts';

export interface Janitor {
  poke(diskId: string): void;
  /** One sentence for each disk whose block map cannot be read. */
  problems(): string[];
  stop(): Promise<void>;
}

/** Disks that are worked on at once. */
const disksMax = 4;
/** A disk rests this many times as long as its survey took, so that surveys of large disks stay cheap. */
const restFactor = 20;
/** Sweeps for which a writer's host may be silent while another copy of its log is being drained. */
const silentSweepsMax = 10;

export const startJanitor = (parts: Parts, logs: () => readonly LiveLog[]): Janitor => {
  const { runtime, records, hosts, settings, stopping } = parts;
  const places = gate(disksMax);
  const wanted = new Set<string>();
  const running = new Map<string, Promise<void>>();
  /** How often in a row each could not be read. Once may be a race with another host's sweep. */
  const damaged = new Map<string, number>();
  let silent = new Map<string, number>();

  const tend = async (id: string): Promise<number> => {
    const record = await records.get(id);
    // A log that cannot be recovered yet must not keep space from being freed.
    if (record && !record.holder)
      await recoverLog(parts, record).catch((error: unknown) =>
        runtime.log.info('a log waits for recovery', { disk: id, error }),
      );
    const log = logs().find((each) => each.committed().id === id);
    const { next, surveyMs } = await reclaim(parts, id, log);
    for (const other of next) wanted.add(other);
    damaged.delete(id);
    await log?.refresh();
    return restFactor * surveyMs;
  };
  const run = async (id: string): Promise<void> => {
    const restMs = await places
      .run(() => tend(id), stopping)
      .catch((thrown: unknown) => {
        const error = asShoalError(thrown);
        if (hasCode(error, 'DAMAGED')) damaged.set(id, (damaged.get(id) ?? 0) + 1);
        if (!stopping.aborted)
          runtime.log[error.code === 'INTERNAL' ? 'error' : 'info']('space of a disk is reclaimed later', {
            disk: id,
            error,
          });
        return settings.refreshEveryMs;
      });
    await runtime.timers.sleep(restMs, stopping).catch(() => {});
    running.delete(id);
    if (wanted.size > 0) worker.poke();
  };
  const startWanted = (): void => {
    for (const id of wanted) if (!running.has(id) && wanted.delete(id)) running.set(id, run(id));
  };
  const { refreshEveryMs, sweepEveryMs } = settings;
  const worker = startLoop(parts, {
    name: 'reclaiming',
    everyMs: sweepEveryMs,
    firstAfterMs: 0,
    work: async () => startWanted(),
  });
  const poke = (id: string): void => {
    wanted.add(id);
    worker.poke();
  };

  const inspect = async (record: DiskRecord, stillSilent: Map<string, number>): Promise<void> => {
    const { id, holder, segments } = record;
    if (holder && hosts.isReachable(holder.hostId)) return;
    if (
      holder &&
      segments.some(({ copies }) => copies.slice(1).some(({ hostId }) => hosts.isLeaving(hostId)))
    )
      stillSilent.set(id, (silent.get(id) ?? 0) + 1);
    const isAbandoned =
      holder && (hosts.isRemoved(holder.hostId) || (stillSilent.get(id) ?? 0) > silentSweepsMax);
    if (isAbandoned) await evict(parts, id, ({ exportId }) => exportId === holder.exportId);
    if (isAbandoned || needsReclaim(record) || (!holder && segments.length > 0)) poke(id);
  };
  const sweepShards = async (): Promise<void> => {
    const stillSilent = new Map<string, number>();
    const sweepShard = async (shard: string): Promise<void> => {
      for await (const record of records.list(shard)) await inspect(record, stillSilent);
    };
    const later = (error: unknown): void => runtime.log.debug('disks are looked at later', { error });
    for (const shard of shards)
      if (!stopping.aborted && hosts.leads(shard)) await sweepShard(shard).catch(later);
    silent = stillSilent;
    await parts.copies.sweep(records).catch(later);
  };
  const pokeWriters = async (): Promise<void> => {
    for (const log of logs()) if (needsReclaim(log.latest())) poke(log.latest().id);
  };
  const loops = [
    worker,
    startLoop(parts, {
      name: 'sweeping disks',
      everyMs: sweepEveryMs,
      firstAfterMs: sweepEveryMs,
      work: sweepShards,
    }),
    startLoop(parts, {
      name: 'watching writers',
      everyMs: refreshEveryMs,
      firstAfterMs: refreshEveryMs,
      work: pokeWriters,
    }),
  ];

  return {
    poke,
    problems: () =>
      [...damaged].flatMap(([id, count]) => (count > 1 ? `the block map of disk ${id} cannot be read` : [])),
    async stop() {
      await Promise.all(loops.map((loop) => loop.stop()));
      await Promise.all(running.values());
    },
  };
};
