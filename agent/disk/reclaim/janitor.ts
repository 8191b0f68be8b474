/**
 * Background work on disks. A writer's host looks after the disks that it writes, and the host that deleted something
 * starts on it at once. Whatever they miss, the leader of the disk's shard finds in the registers.
 */

import { asShoalError, hasCode } from '../../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import { minuteMs } from '../../../proto/units.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import { paced } from '../../table/rows/paced.ts';
import type { LiveLog } from '../log/live-log.ts';
import { recoverLog } from '../log/recover.ts';
import type { Parts } from '../parts.ts';
import type { DiskFinding } from '../port.ts';
import { type DiskRecord, shards } from '../record.ts';
import { evict } from '../takeover.ts';
import { needsReclaim, type Reclaimed, reclaim, type Written } from './reclaim.ts';

export interface Janitor {
  poke(diskId: string): void;
  /** One sentence for each disk whose block map cannot be read, or whose log cannot be recovered. */
  problems(): DiskFinding[];
  stop(): Promise<void>;
}

/** Disks that are worked on at once. */
const disksMax = 4;
/** Between two surveys a disk in use rests this many times as long as the last one took, so large maps stay cheap. */
const restFactors = { busy: 20, quiet: 500 };
/** One change may be a trim of the whole disk, so a quiet disk is treated like a busy one after this long. */
const quietRestMsMax = 3 * minuteMs;
/** A disk is busy after one checkpoint for this many of its chunks. Full checkpoints then rewrite 5 % of it. */
const chunksPerCheckpoint = 160;
/** Sweeps for which a writer's host may be silent while another copy of its log is being drained. */
const silentSweepsMax = 10;

export const startJanitor = (parts: Parts, writers: () => readonly Written[]): Janitor => {
  const { runtime, records, hosts, settings, stopping } = parts;
  const { refreshEveryMs, sweepEveryMs } = settings;
  const places = gate(disksMax);
  const wanted = new Set<string>();
  const running = new Map<string, Promise<void>>();
  const lastRuns = new WeakMap<LiveLog, Reclaimed & { readonly atMs: number }>();
  /** One failure may be a race with another host, so only repeated ones are reported. */
  const failures = new Map<string, { readonly count: number; readonly problem: DiskFinding }>();
  let silent = new Map<string, number>();

  const noteFailure = (id: string, problem: CheckResult): void =>
    void failures.set(id, {
      problem: { ...problem, diskIds: [id] },
      count: (failures.get(id)?.count ?? 0) + 1,
    });
  const tend = async (id: string): Promise<void> => {
    const record = await records.get(id);
    // A log that cannot be recovered yet must not keep space from being freed.
    const recovery = record && !record.holder ? recoverLog(parts, record) : undefined;
    const stuck = await recovery?.then(() => undefined, asShoalError);
    // Also if the rest fails for another reason.
    if (!stuck && failures.get(id)?.problem.reason === 'VOLUME_LOG_STUCK') failures.delete(id);
    const written = writers().find((each) => each.log.committed().id === id);
    const log = written?.log;
    const reclaimed = await reclaim(parts, id, record?.pins ?? [], written);
    for (const other of reclaimed.next) wanted.add(other);
    if (log && reclaimed.chunkCount > 0)
      lastRuns.set(log, { ...reclaimed, atMs: runtime.clock.monotonicMs() });
    await log?.refresh();
    if (!stuck) return void failures.delete(id);
    noteFailure(
      id,
      hostFinding('VOLUME_LOG_STUCK', `the last writes to disk ${id} are still in its log. ${stuck.message}`),
    );
    throw stuck;
  };
  const run = async (id: string): Promise<void> => {
    try {
      await places.run(() => tend(id), stopping);
    } catch (thrown) {
      if (stopping.aborted) return;
      const error = asShoalError(thrown);
      if (hasCode(error, 'DAMAGED'))
        noteFailure(
          id,
          hostFinding('VOLUME_MAP_DAMAGED', `the block map of disk ${id} cannot be read. ${error.message}`),
        );
      runtime.log[error.code === 'INTERNAL' ? 'error' : 'info']('a disk is tidied later', {
        disk: id,
        error,
      });
      const restMs = (failures.get(id)?.count ?? 0) > 1 ? sweepEveryMs : refreshEveryMs;
      await runtime.timers.sleep(restMs, stopping).catch(() => {});
      wanted.add(id);
    }
    running.delete(id);
    if (wanted.size > 0) worker.poke();
  };
  const startWanted = async (): Promise<void> => {
    for (const id of wanted) if (!running.has(id) && wanted.delete(id)) running.set(id, run(id));
  };
  const every = (periodMs: number, name: string, reconcile: () => Promise<void>) =>
    startReconciler({ runtime, reconcile }, { name, periodMs, firstAfterMs: periodMs, backoffPeriodsMax: 1 });
  const worker = every(sweepEveryMs, 'tidying disks', startWanted);
  const poke = (id: string): void => {
    wanted.add(id);
    worker.poke();
  };

  const isDue = ({ log, isQuiet }: Written): boolean => {
    const record = log.latest();
    const last = lastRuns.get(log);
    if (last?.isScattered && isQuiet()) return true;
    if (!last || !needsReclaim(record)) return needsReclaim(record);
    const { changes, swept, deletedAtChange = 0 } = record;
    const isBusy =
      (changes - swept) * chunksPerCheckpoint >= last.chunkCount || deletedAtChange > swept || log.problem();
    const restedMs = runtime.clock.monotonicMs() - last.atMs;
    return restedMs >= last.surveyMs * restFactors[isBusy || restedMs >= quietRestMsMax ? 'busy' : 'quiet'];
  };
  const pokeWriters = async (): Promise<void> => {
    for (const writer of writers()) {
      const { id } = writer.log.latest();
      if (!running.has(id) && isDue(writer)) poke(id);
    }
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
      for await (const record of paced(runtime.timers, records.list(shard), stopping))
        await inspect(record, stillSilent);
    };
    const later = (error: unknown): void => runtime.log.debug('disks are looked at later', { error });
    for (const shard of shards)
      if (!stopping.aborted && hosts.leads(shard)) await sweepShard(shard).catch(later);
    silent = stillSilent;
  };
  const loops = [
    worker,
    every(sweepEveryMs, 'sweeping disks', sweepShards),
    every(refreshEveryMs, 'watching writers', pokeWriters),
  ];

  return {
    poke,
    problems: () => [...failures.values()].flatMap(({ count, problem }) => (count > 1 ? problem : [])),
    async stop() {
      await Promise.all(loops.map((loop) => loop.stop()));
      await Promise.all(running.values());
    },
  };
};
