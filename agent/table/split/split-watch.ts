/**
 * Each owner looks through its index of large and fenced groups (`range-index.ts`) for what there is to do about ranges:
 *
 *   larger than a range should be          their first live owner splits it (`split-point.ts`)
 *   closed, and not gone                   the same goes on with it: whoever began may be dead
 *   gone                                   its rows are dropped here
 *
 * Every owner has that index, so what one host leaves undone is seen by the next that looks. While nothing is written, and
 * nothing of this was left to do for anybody, most looks are spared.
 *
 * Splits and drops have a loop each. A range that waited for its parent's drop would be larger than the parent by then.
 */
import { isTransient } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import type { Ring } from '../../ring/port.ts';
import type { Log, Timers } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { CountedKeyValue } from '../../store/count-writes.ts';
import {
  dropRowsMax,
  rangeFillPauseMs,
  rangeFillRetryMs,
  rangeRowsMax,
  splitLookMs,
  splitLooksSpared,
} from '../limits.ts';
import { fenceOf, isFenceTable } from '../owner/fence.ts';
import { isTooLarge, listRanges, type RangeIndex } from '../owner/range-index.ts';
import type { Leaders } from '../quorum/leaders.ts';
import { isOneVersion } from '../quorum/one-version.ts';
import { type FindPlace, familyOf, groupKey } from '../storage/keys.ts';
import { dropRows, type GroupRecord } from '../storage/row-store.ts';
import { splitPoint } from './split-point.ts';
import type { Splitter, SplitterSettings } from './splitter.ts';

export interface SplitSettings extends SplitterSettings {
  /** A range with more rows splits, where its table says so. Default `rangeRowsMax`. */
  readonly splitRows?: number | undefined;
  readonly lookMs?: number | undefined;
}

interface SplitWatchWorld {
  readonly self: HostId;
  readonly ring: Pick<Ring, 'wideOwners'>;
  readonly members: Pick<Members, 'get'>;
  readonly leaders: Leaders;
  readonly keyValue: CountedKeyValue;
  readonly findPlace: FindPlace;
  readonly families: ReadonlyMap<string, readonly string[]>;
  readonly ranges: RangeIndex;
  readonly splitter: Splitter;
  readonly timers: Timers;
  readonly log: Log;
}

/** Resolves with whether no host has such work to do on the range. */
type Look = (record: GroupRecord) => Promise<boolean>;

export const splitWatch = (world: SplitWatchWorld, settings: SplitSettings = {}) => {
  const { keyValue, findPlace, splitter, timers, log } = world;
  const splitRows = settings.splitRows ?? rangeRowsMax;
  const stopping = new AbortController();
  const { signal } = stopping;
  let loops: readonly Reconciler[] = [];

  const drop: Look = async ({ table: found, partitionKey: rangeKey }) => {
    if (!isFenceTable(found) || fenceOf(keyValue, findPlace, findPlace(found, rangeKey)) !== 'gone')
      return true;
    let isCalm = true;
    for (const table of world.families.get(familyOf(found)) ?? []) {
      const place = findPlace(table, rangeKey);
      if (!keyValue.get(groupKey(place.partition, place.group))) continue;
      isCalm = false;
      while ((await keyValue.transact((writer) => dropRows(writer, place, dropRowsMax))) > 0)
        await timers.sleep(1, signal);
    }
    return isCalm;
  };

  const split: Look = async (record) => {
    const { table, partitionKey } = record;
    const family = familyOf(table);
    const place = findPlace(table, partitionKey);
    const fence = fenceOf(keyValue, findPlace, place);
    if (fence === 'gone') return true;
    const isLong = !isFenceTable(table) && isTooLarge(record, splitRows);
    if (fence !== 'closed' && !isLong) return true;
    if (world.leaders.of(place) !== world.self) return false;
    if (fence === 'closed') {
      if (isFenceTable(table)) await splitter.finish(family, partitionKey, signal);
      return false;
    }
    // Heirs may have any owners.
    if (!isOneVersion(world)) return false;
    const at = await splitPoint(world, place, record, splitRows, signal);
    if (at !== undefined) await splitter.split(family, partitionKey, at, signal);
    return false;
  };

  const passesOf = (look: Look): (() => Promise<void>) => {
    let from: Uint8Array | undefined;
    /** Whether this pass found nothing to do, the count of writes when it began, and the looks left out since it ended. */
    let [isCalm, writes, spared] = [false, 0, 0];
    return async () => {
      if (!from) {
        if (isCalm && keyValue.writes === writes && spared++ < splitLooksSpared) return;
        [isCalm, writes, spared] = [world.families.size > 0, keyValue.writes, 0];
      }
      const { entries, next } = listRanges(keyValue, { from });
      for (const { record } of entries) {
        if (!record || !world.families.has(familyOf(record.table))) continue;
        const isDone = await look(record).catch((thrown: unknown) => {
          if (signal.aborted) return false;
          if (isTransient(thrown, { also: ['DISK_FULL'] }))
            log.debug('a range is split later', { error: thrown });
          else log.error('cannot split a range', { error: thrown });
          return false;
        });
        isCalm &&= isDone;
      }
      from = next;
      if (look === split) await world.ranges.prune(entries);
    };
  };
  const fill = async (): Promise<number | undefined> =>
    (await world.ranges.fill()) ? rangeFillPauseMs : undefined;

  return {
    start(): void {
      const periodMs = settings.lookMs ?? splitLookMs;
      loops = [
        startReconciler(
          { runtime: world, reconcile: fill },
          { name: 'range index', periodMs: rangeFillRetryMs },
        ),
        startReconciler({ runtime: world, reconcile: passesOf(split) }, { name: 'range splits', periodMs }),
        startReconciler({ runtime: world, reconcile: passesOf(drop) }, { name: 'range drops', periodMs }),
      ];
    },
    async stop(): Promise<void> {
      stopping.abort();
      await Promise.all(loops.map((loop) => loop.stop()));
    },
  };
};
