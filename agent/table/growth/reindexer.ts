/**
 * Splits partitions on this host's disk. Rows are stored under their root partition and stay where they are, so reads
 * and writes go on. What moves to the new partition is a row's index entry, its mark in the Merkle tree, and its place
 * among the rows that wait for collection. A write moves its own row; this moves the others in the background.
 *
 * Until a partition has all its rows it is not ready, and nothing may compare, copy, recover or collect it. No progress
 * is stored: whatever is still indexed under an old number is left to do, also after a restart.
 */

import { ShoalError } from '../../../proto/error.ts';
import { hourMs } from '../../../proto/units.ts';
import type { Partition } from '../../ring/port.ts';
import type { Log, Timers } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { KeyValue, KeyValueReader, KeyValueWriter } from '../../store/key-value.ts';
import { reindexRowsMax, syncBackoffCapMs } from '../limits.ts';
import { digestBytes, type FindPlace, indexOfPartition, partitionOfKey } from '../storage/keys.ts';
import { depthOf, inherited } from '../storage/row-partition.ts';
import { partitionSplit, type RowRing } from '../storage/row-ring.ts';
import { groupAt, moveIndexEntry } from '../storage/row-store.ts';

export interface ReindexerWorld {
  readonly ring: RowRing;
  readonly keyValue: KeyValue;
  readonly findPlace: FindPlace;
  readonly timers: Timers;
  readonly log: Log;
}

export interface ReindexSettings {
  /** Rows per transaction, and the pause after each. */
  readonly reindexRows?: number;
  readonly reindexPauseMs?: number;
}

export interface Reindexer {
  /** It is current, and all its rows are indexed under it. Stays true until it is split. */
  isReady(partition: Partition): boolean;
  /** Throws PARTITION_SPLIT unless it is ready. */
  check(partition: Partition): void;
  start(): void;
  stop(): Promise<void>;
}

/** The partitions that have index entries, with one lookup for each. */
const indexedPartitions = (reader: KeyValueReader): Partition[] => {
  const found: Partition[] = [];
  const { to } = indexOfPartition(0xffff);
  for (let { from } = indexOfPartition(0); ;) {
    const [first] = reader.range({ from, to, limit: 1 });
    if (!first) return found;
    const partition = partitionOfKey(first.key);
    found.push(partition);
    from = indexOfPartition(partition).to;
  }
};

/** Moves some rows of a partition that was split. Returns true if none is left. Throws DAMAGED. */
const reindexSome = (
  writer: KeyValueWriter,
  findPlace: FindPlace,
  old: Partition,
  limit: number,
): boolean => {
  const range = { ...indexOfPartition(old), limit };
  const names = Array.from(writer.range(range), ({ value }) => Uint8Array.from(value));
  for (const name of names) {
    const record = groupAt(writer, old, name.subarray(0, digestBytes));
    if (!record) throw new ShoalError('DAMAGED', 'Cannot find the table and key of a row');
    moveIndexEntry(writer, name, old, findPlace(record.table, record.partitionKey).partition);
  }
  return names.length < limit;
};

export const openReindexer = (
  { ring, keyValue, findPlace, timers, log }: ReindexerWorld,
  { reindexRows = reindexRowsMax, reindexPauseMs = 1 }: ReindexSettings = {},
): Reindexer => {
  /** Old partitions that still had index entries when the partitions had been split `depth` times. */
  let known = { depth: 0, left: new Set<Partition>() };
  /** Somebody waits for it, so it is next. */
  let urgent: Partition | undefined;
  let isStopped = false;
  let loop: Reconciler | undefined;
  let unwatch = (): void => {};

  const depthNow = (): number => depthOf(ring.partitions[0] ?? 0);
  const blockerOf = (partition: Partition): Partition | undefined =>
    inherited(partition, (each) => (known.left.has(each) ? each : undefined));
  const isReady = (partition: Partition): boolean =>
    ring.isCurrent(partition) && depthOf(partition) <= known.depth && blockerOf(partition) === undefined;

  /** In a transaction, so that it sees every write that began before the split. */
  const findLeft = async (): Promise<void> => {
    known = await keyValue.transact((writer) => ({
      depth: depthNow(),
      left: new Set(indexedPartitions(writer).filter((partition) => !ring.isCurrent(partition))),
    }));
  };

  const reindex = async (old: Partition): Promise<void> => {
    while (!isStopped) {
      if (await keyValue.transact((writer) => reindexSome(writer, findPlace, old, reindexRows))) {
        known.left.delete(old);
        return;
      }
      await timers.sleep(reindexPauseMs);
    }
  };

  /** Returns false if anything failed. A partition that fails does not hold up the others. */
  const reindexAll = async (): Promise<boolean> => {
    let isWell = true;
    const failed = (error: unknown): void => {
      isWell = false;
      log.warn('cannot split a partition yet', { error });
    };
    if (known.depth !== depthNow()) await findLeft().catch(failed);
    for (const due = new Set(known.left); !isStopped && known.depth === depthNow();) {
      const [old] = urgent !== undefined && due.has(urgent) ? [urgent] : due;
      if (old === undefined) break;
      due.delete(old);
      await reindex(old).catch(failed);
    }
    return isWell;
  };

  const reconcile = async (): Promise<number | undefined> => {
    while (!isStopped && (known.depth !== depthNow() || known.left.size > 0))
      if (!(await reindexAll())) return syncBackoffCapMs;
    return undefined;
  };

  return {
    isReady,
    check(partition) {
      if (isReady(partition)) return;
      urgent = blockerOf(partition) ?? urgent;
      throw partitionSplit(partition);
    },
    start() {
      unwatch = ring.onChange(() => known.depth !== depthNow() && loop?.poke());
      loop = startReconciler(
        { runtime: { timers, log }, reconcile },
        { name: 'reindexer', periodMs: hourMs },
      );
    },
    async stop() {
      isStopped = true;
      unwatch();
      await loop?.stop();
    },
  };
};
