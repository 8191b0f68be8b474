/**
 * Fetches the data that no read has asked for, and reports the progress. The hosts share the shards of the pending rows,
 * and a row goes when its chunk is stored, so the work resumes anywhere.
 */

import { asShoalError, hasCode } from '../../../../proto/error.ts';
import { type CheckResult, clusterFinding } from '../../../../proto/finding.ts';
import { subjectOf } from '../../../../proto/restore-result.ts';
import { hourMs, MiB, minuteMs, secondMs } from '../../../../proto/units.ts';
import { mapLimit } from '../../../base/map-limit.ts';
import type { Outside } from '../../../chunk/outside.ts';
import type { Members } from '../../../membership/port.ts';
import { isClusterFull } from '../../../membership/storage-room.ts';
import type { Runtime } from '../../../runtime/ports.ts';
import { startReconciler } from '../../../runtime/reconciler.ts';
import { walkRows } from '../../../table/rows/walk-rows.ts';
import { shards } from '../../../table/transaction/keys.ts';
import { ownShards } from '../../../table/transaction/own-shards.ts';
import type { Holder } from '../../archive/port.ts';
import { openSource } from '../source/archive-source.ts';
import { damageNotes } from '../source/damage-notes.ts';
import { type BackupRef, heldManifest, renewHold } from '../source/hold.ts';
import { skipDamage } from '../source/source.ts';
import { directly } from '../source/target-error.ts';
import type { BackupSource } from './outside-source.ts';
import { damagedPartition, type PendingChunks, type RestoreSource } from './pending-chunks.ts';

const periodMs = 2 * secondMs;
const pageRows = 16;
const fetchesMax = 4;
/** Booting guests get the whole line, until no read has needed the target for this long ... */
const bootQuietMs = 20 * secondMs;
/** ... but no longer than this, since data that is only at the target is at risk. */
const bootMs = 3 * minuteMs;
/** Later, one chunk at a time is fetched beside guests' reads. */
const readQuietMs = 5 * secondMs;
/** The target may have been repaired. */
const retryDamagedMs = minuteMs;
/** Health names so many of the resources that need damaged chunks. The log has all. */
const namedMax = 10;
const holdEveryMs = hourMs;

export const holderOf = (clusterId: string): Holder => ({ clusterId, id: 'restore' });

export interface FetchParts {
  readonly runtime: Runtime;
  readonly members: Members;
  /** This cluster's. */
  readonly clusterId: string;
  readonly pending: PendingChunks;
  readonly source: BackupSource;
  readonly outside: Pick<Outside, 'bringIn'>;
}

export interface FetchRest {
  findings(): CheckResult[];
  stop(): Promise<void>;
}

const backupOf = ({ clusterId, backupId }: RestoreSource): BackupRef => ({ clusterId, id: backupId });

const inMiB = (bytes: number): string => `${Math.ceil(bytes / MiB)} MiB`;

export const startFetchRest = (parts: FetchParts): FetchRest => {
  const { runtime, members, pending, source, outside } = parts;
  const nowMs = (): number => runtime.clock.monotonicMs();
  const holder = holderOf(parts.clusterId);
  const startedMs = nowMs();
  const reads = { published: 0, bytes: 0, changedMs: startedMs };
  let retriedMs = startedMs;
  let named = { chunks: 0, text: '' };
  let isBooting = true;
  let findings: CheckResult[] = [];

  const shareReads = async (): Promise<void> => {
    const added = source.seen.readBytes - reads.published;
    if (added > 0)
      await pending.reads.change('reads', members.self, (old) => ({ bytes: (old?.bytes ?? 0) + added }));
    reads.published += added;
    const all = await Array.fromAsync(walkRows(pending.reads, 'reads', { limit: 1_000 }));
    const bytes = all.reduce((sum, { row }) => sum + row.bytes, 0);
    if (bytes !== reads.bytes) Object.assign(reads, { bytes, changedMs: nowMs() });
  };

  const finish = async ({ backupId, totalBytes }: RestoreSource, signal: AbortSignal): Promise<void> => {
    await (await source.archive().catch(() => undefined))?.release(holder, signal);
    await pending.changeSource((old) => old && { ...old, access: null });
    runtime.log.info('all data of the backup has arrived', { backupId, totalBytes, readBytes: reads.bytes });
  };

  const watch = async (signal: AbortSignal): Promise<number> => {
    const from = await source.current();
    if (!from?.access) {
      findings = [];
      return hourMs;
    }
    await shareReads();
    const [damaged, ...tallies] = await Promise.all([damagedPartition, ...shards].map(pending.rows.tally));
    if (tallies.every(({ rows }) => rows === 0)) {
      // First, because a target that has gone can make the rest fail for ever.
      findings = [];
      return finish(from, signal).then(() => 0);
    }
    const left = tallies.reduce((sum, { weight }) => sum + weight, 0);
    const problem = isClusterFull(members) ? 'The cluster is nearly full. Add hosts' : source.seen.problem;
    findings = [
      clusterFinding(
        'RESTORE_RUNNING',
        `${inMiB(left)} of ${inMiB(from.totalBytes)} are still only in backup ${from.backupId}. Reads have fetched ${inMiB(reads.bytes)}`,
      ),
      ...(problem ? [clusterFinding('RESTORE_STALLED', `The restore cannot go on. ${problem}`)] : []),
      ...(damaged?.rows
        ? [
            clusterFinding(
              'RESTORE_DAMAGED',
              `${damaged.rows} chunks (${inMiB(damaged.weight)}) of backup ${from.backupId} are missing or altered at the target${named.text}`,
            ),
          ]
        : []),
    ];
    return periodMs;
  };

  const nameDamaged = async (signal: AbortSignal): Promise<number> => {
    const from = await source.current();
    if (!from?.access) return hourMs;
    const { rows: chunks } = await pending.rows.tally(damagedPartition);
    if (chunks === named.chunks) return periodMs;
    const archive = await source.archive();
    const manifest = await heldManifest(archive, backupOf(from), holder, signal);
    const entries = await openSource(archive, manifest, directly, signal).entries(undefined, skipDamage);
    const all = await Array.fromAsync(damageNotes(entries, await pending.damagedIds()), subjectOf);
    for (const what of all) runtime.log.error('restored data is damaged', { what });
    const more = all.length > namedMax ? `, and ${all.length - namedMax} more that the log names` : '';
    named = {
      chunks,
      text: all.length > 0 ? `. They belong to ${all.slice(0, namedMax).join(', ')}${more}` : '',
    };
    return retryDamagedMs;
  };

  const hold = async (signal: AbortSignal): Promise<void> => {
    const from = await source.current();
    if (!from?.access || !ownShards(members).includes('0')) return;
    await renewHold(await source.archive(), backupOf(from), holder, signal);
  };

  const fetchShard = async (shard: string, retriesDamaged: boolean, signal: AbortSignal): Promise<void> => {
    // The first host may be too small for the backup, and the last of its space is for running guests.
    for (let after = ''; ownShards(members).includes(shard) && !isClusterFull(members);) {
      const { entries, more } = await pending.rows.range(shard, { after, limit: pageRows });
      const atOnce = nowMs() - reads.changedMs < readQuietMs && reads.bytes > 0 ? 1 : fetchesMax;
      const fetch = async ({ row }: (typeof entries)[number]): Promise<void> => {
        // A read has fetched it meanwhile, or the backup has it in two places.
        if (!(await pending.get(row))) return pending.remove(row);
        if (!retriesDamaged && (await pending.isDamaged(row))) return;
        await outside.bringIn(row, source.chunkOf(row)).catch((error: unknown) => {
          if (hasCode(error, 'DAMAGED'))
            return runtime.log.error('a chunk of the backup is damaged', { chunk: row.id, error });
          source.seen.problem ??= asShoalError(error).message;
          throw error;
        });
      };
      await mapLimit(entries, atOnce, fetch, signal);
      if (!more) return;
      after = entries.at(-1)?.sortKey ?? after;
    }
  };

  const fetchAll = async (signal: AbortSignal): Promise<number> => {
    const from = await source.current();
    if (!from?.access) return hourMs;
    const isQuiet = reads.bytes > 0 && nowMs() - reads.changedMs > bootQuietMs;
    isBooting &&= from.startsServers && !isQuiet && nowMs() - startedMs < bootMs;
    if (isBooting) return periodMs;
    const retriesDamaged = nowMs() - retriedMs > retryDamagedMs;
    for (const shard of shards) await fetchShard(shard, retriesDamaged, signal);
    if (retriesDamaged) retriedMs = nowMs();
    source.seen.problem = undefined;
    return periodMs;
  };

  const loops = [
    startReconciler(
      { runtime, reconcile: hold },
      { name: 'restore hold', periodMs: holdEveryMs, backoffPeriodsMax: 1 },
    ),
    startReconciler({ runtime, reconcile: nameDamaged }, { name: 'restore damage', periodMs }),
    startReconciler({ runtime, reconcile: watch }, { name: 'restore progress', periodMs }),
    startReconciler({ runtime, reconcile: fetchAll }, { name: 'restore', periodMs, backoffPeriodsMax: 4 }),
  ];
  return {
    findings: () => findings,
    stop: async () => void (await Promise.all(loops.map((loop) => loop.stop()))),
  };
};
