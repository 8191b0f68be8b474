/**
 * Finding rows that rotted on this disk, and having them mended by the other owners (`row-recall.ts`). Whoever stumbles over one says so, and
 * all partitions are looked through in turn, for most rows are read rarely.
 *
 * An only owner has nobody to ask. Its row stays damaged until a write replaces it or the operator gives it up: dropped by
 * itself, it would look as if it had never been.
 */

import { hasCode, isTransient, ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { backoffMs } from '../../base/backoff.ts';
import { coalesce } from '../../base/coalesce.ts';
import type { Partition } from '../../ring/port.ts';
import type { Timers } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { KeyValueWriter } from '../../store/key-value.ts';
import { damagedNamedMax, mendTriesMax, scrubRowsEveryMs, syncBackoffCapMs } from '../limits.ts';
import { decodeSortKey, type RowName } from '../storage/keys.ts';
import { isWithin } from '../storage/row-partition.ts';
import type { RowRing } from '../storage/row-ring.ts';
import { groupAt } from '../storage/row-store.ts';
import { findDamaged, replaceDamaged } from './damaged-rows.ts';
import { type RecallWorld, rowRecall } from './row-recall.ts';

const recountMs = secondMs;

interface RepairWorld extends RecallWorld {
  readonly ring: Pick<RowRing, 'partitions' | 'isCurrent' | 'ownerSets' | 'owners' | 'newest' | 'life'>;
  readonly timers: Timers;
  isWhole(): boolean;
}

export interface RowRepair {
  start(): void;
  /** Runs `work` and throws what it throws. Where it cannot read a row, that partition is looked through and mended. */
  watch<T>(partition: () => Partition, work: () => T): T;
  /**
   * Resolves when all rows of the partition can be read here, with those of them that others had to tell; or after a while, as what
   * all have lost nobody can tell. Throws when the signal aborts.
   */
  mend(partition: Partition, signal: AbortSignal): Promise<void>;
  /** Leaves nothing of those rows that are damaged. For an only owner. */
  drop(writer: KeyValueWriter, partition: Partition, rows: readonly RowName[]): void;
  /** Rows that are known to be damaged. */
  readonly damaged: number;
  stop(): Promise<void>;
}

export const openRowRepair = (
  world: RepairWorld,
  {
    scrubEveryMs = scrubRowsEveryMs,
    discards = false,
  }: { readonly scrubEveryMs?: number; readonly discards?: boolean } = {},
): RowRepair => {
  const { self, ring, keyValue, log, timers } = world;
  const recall = rowRecall(world);
  const stopping = new AbortController();
  const random = (): number => world.chance.random();
  const patience = { baseMs: syncBackoffCapMs, capMs: scrubEveryMs };
  const suspects = new Set<Partition>();
  /** The operator gives up only the damage that the first look after the start finds. */
  const toDiscard = new Set<Partition>();
  /** Rows known to be damaged, by partition. */
  const damaged = new Map<Partition, number>();
  let loop: Reconciler | undefined;

  const look = async (partition: Partition): Promise<readonly RowName[]> => {
    const all: RowName[] = [];
    for (let from: Uint8Array | undefined; ;) {
      const { found, next } = findDamaged(keyValue, partition, from);
      all.push(...found);
      if (!next) return all;
      from = next;
      await timers.sleep(1, stopping.signal);
    }
  };

  const describe = (partition: Partition, rows: readonly RowName[]) => ({
    partition,
    rows: rows.length,
    names: rows.slice(0, damagedNamedMax).map(({ group, sortKey }) => {
      const { table, partitionKey } = groupAt(keyValue, partition, group) ?? {};
      return [table, partitionKey, decodeSortKey(sortKey)].join(' ');
    }),
  });

  const drop: RowRepair['drop'] = (writer, partition, rows) => {
    world.checkReady(partition);
    log.error('damaged rows that no other host has are given up', describe(partition, rows));
    const gone = rows.map((row) => ({ ...row, state: null }));
    replaceDamaged(writer, partition, gone, () => []);
    // The transaction has yet to commit.
    timers.after(recountMs, () => loop?.poke());
  };

  /** False: to be looked at again. */
  const treat = coalesce(async (partition: Partition): Promise<boolean> => {
    const { life } = ring;
    if (!world.isWhole() || life === undefined) return false;
    if (!ring.isCurrent(partition)) {
      damaged.delete(partition);
      for (const part of ring.partitions) if (isWithin(part, partition)) suspect(part);
      return true;
    }
    world.checkReady(partition);
    // What it no longer owns others do not tell it, and nobody counts on it.
    const rows = ring.owners(partition).includes(self) ? await look(partition) : [];
    const isGivenUp = toDiscard.has(partition) && rows.length > 0 && world.isOnlyOwner(partition);
    if (isGivenUp) await keyValue.transact((writer) => drop(writer, partition, rows));
    toDiscard.delete(partition);
    if (isGivenUp) {
      damaged.delete(partition);
      return true;
    }
    if (rows.length > 0 && !damaged.has(partition))
      log.error('rows on this disk are damaged', describe(partition, rows));
    if (rows.length > 0) damaged.set(partition, rows.length);
    const left = rows.length > 0 ? await recall(partition, rows, life) : 0;
    if (left > 0) damaged.set(partition, left);
    else damaged.delete(partition);
    return left === 0;
  });

  /** The next partition that this host owns. */
  const nextOwned = (after: Partition): Partition | undefined => {
    const isOwned = (partition: Partition): boolean => ring.owners(partition).includes(self);
    const { partitions } = ring;
    return partitions.slice(partitions.indexOf(after) + 1).find(isOwned) ?? partitions.find(isOwned);
  };

  let [at, failures]: [Partition, number] = [-1, 0];
  /** Looked at in vain: others are away. */
  const stuck = new Set<Partition>();
  const reconcile = async (signal: AbortSignal): Promise<number> => {
    at = nextOwned(at) ?? -1;
    const due = new Set([...suspects, ...stuck, ...(at < 0 ? [] : [at])]);
    suspects.clear();
    stuck.clear();
    for (const partition of due) {
      signal.throwIfAborted();
      const isWell = await treat(partition).catch((thrown: unknown) => {
        if (!signal.aborted) log.warn('cannot repair rows yet', { partition, error: thrown });
        return false;
      });
      if (!isWell) stuck.add(partition);
    }
    failures = stuck.size > 0 ? failures + 1 : 0;
    return stuck.size > 0 ? backoffMs(failures, { ...patience, random }) : scrubEveryMs;
  };

  const suspect = (partition: Partition): void => {
    if (damaged.has(partition)) return;
    suspects.add(partition);
    loop?.poke();
  };

  return {
    async mend(partition, signal) {
      for (let failures = 0; failures < mendTriesMax; failures++) {
        const isWell = await treat(partition).catch((thrown: unknown) => {
          if (!isTransient(thrown, { also: ['DISK_FULL'] })) throw thrown;
          return false;
        });
        if (isWell) return;
        await timers.sleep(backoffMs(failures, { ...patience, random }), signal);
      }
      log.error('rows on this disk are damaged, and no other host has a replica', { partition });
    },
    get damaged() {
      return [...damaged.values()].reduce((sum, rows) => sum + rows, 0);
    },
    drop,
    start() {
      for (const partition of discards ? ring.partitions : []) {
        suspects.add(partition);
        toDiscard.add(partition);
      }
      const pace = { periodMs: scrubEveryMs, firstAfterMs: suspects.size > 0 ? 0 : scrubEveryMs };
      loop = startReconciler({ runtime: world, reconcile }, { name: 'row repair', ...pace });
    },
    watch<T>(partition: () => Partition, work: () => T): T {
      const report = (thrown: unknown): never => {
        if (hasCode(thrown, 'DAMAGED')) suspect(partition());
        throw thrown;
      };
      try {
        const answer = work();
        return answer instanceof Promise ? (answer.catch(report) as T) : answer;
      } catch (thrown) {
        return report(thrown);
      }
    },
    async stop() {
      stopping.abort(new ShoalError('ABORTED', 'The agent is stopping'));
      await loop?.stop();
    },
  };
};
