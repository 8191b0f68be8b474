/**
 * The partition keys of one table that have rows on this host. The store orders them by hash, mixed with those of all other
 * tables, so finding them means a scan: some seconds for each million chunks. Sweepers ask twice a minute, so on a large store
 * the keys of a small table are scanned for once and then kept in memory.
 *
 * Every read and write looks up its place first, which is how new keys get into the index. It may therefore have keys without
 * rows, and each is checked when it is listed. A key whose first write was under way when the scan began can be missed, so the
 * scan is repeated once.
 */
import { coalesce } from '../../base/coalesce.ts';
import type { Clock, Timers } from '../../runtime/ports.ts';
import type { KeyValueReader } from '../../store/key-value.ts';
import {
  indexedKeysMax,
  keyIndexAgeMsMax,
  keyIndexRescanMs,
  keyScanGroupsMax,
  unindexedGroupsMax,
} from '../limits.ts';
import { type FindPlace, justAfter } from '../storage/keys.ts';
import { groupAt, listGroups } from '../storage/row-store.ts';

export interface KeyIndex {
  /** For all of the table layer to use in place of the one given. */
  readonly findPlace: FindPlace;
  keys(table: string): AsyncIterable<string>;
}

interface Index {
  /** Incomplete once it has `indexedKeysMax`. */
  readonly keys: Set<string>;
  readonly startedAtMs: number;
  isFilled: boolean;
  isRescanned: boolean;
}

export const openKeyIndex = (world: {
  readonly keyValue: KeyValueReader;
  readonly findPlace: FindPlace;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timers: Pick<Timers, 'sleep'>;
  readonly stopping?: AbortSignal | undefined;
}): KeyIndex => {
  const { keyValue, clock } = world;
  const indexes = new Map<string, Index>();
  const isFull = ({ keys }: Index): boolean => keys.size >= indexedKeysMax;
  const note = (index: Index | undefined, partitionKey: string): void => {
    if (index && !isFull(index)) index.keys.add(partitionKey);
  };

  async function* pages(): AsyncGenerator<ReturnType<typeof listGroups>, void> {
    for (let from: Uint8Array | undefined; ; await world.timers.sleep(1, world.stopping)) {
      const groups = listGroups(keyValue, from, keyScanGroupsMax);
      const last = groups.at(-1);
      if (!last) return;
      yield groups;
      from = justAfter(last.key);
    }
  }

  /** One scan serves all tables that wait for it. */
  const fill = coalesce<void, void>(async () => {
    const due = new Map([...indexes].filter(([, { isFilled }]) => !isFilled));
    for await (const groups of pages()) {
      if (due.values().every(isFull)) break;
      for (const { record } of groups) note(due.get(record.table), record.partitionKey);
    }
    for (const index of due.values()) index.isFilled = true;
  });

  /** Undefined if the store is small enough to scan, or the table has too many keys. */
  const indexOf = async (table: string): Promise<Index | undefined> => {
    let index = indexes.get(table);
    if (!index || isFull(index) || clock.monotonicMs() - index.startedAtMs > keyIndexAgeMsMax) {
      indexes.delete(table);
      if (listGroups(keyValue, undefined, unindexedGroupsMax).length < unindexedGroupsMax) return undefined;
      index = { keys: new Set(), startedAtMs: clock.monotonicMs(), isFilled: false, isRescanned: false };
      indexes.set(table, index);
    }
    if (index.isFilled && !index.isRescanned && clock.monotonicMs() - index.startedAtMs > keyIndexRescanMs) {
      index.isFilled = false;
      index.isRescanned = true;
    }
    if (!index.isFilled) await fill();
    if (index.isFilled && !isFull(index)) return index;
    if (indexes.get(table) === index) indexes.delete(table);
    return undefined;
  };

  return {
    findPlace(table, partitionKey) {
      const place = world.findPlace(table, partitionKey);
      note(indexes.get(table), partitionKey);
      return place;
    },
    async *keys(table) {
      const index = await indexOf(table);
      if (index)
        for (const key of [...index.keys]) {
          const { partition, group } = world.findPlace(table, key);
          if (groupAt(keyValue, partition, group)?.rows) yield key;
        }
      else
        for await (const groups of pages())
          for (const { record } of groups)
            if (record.table === table && record.rows > 0) yield record.partitionKey;
    },
  };
};
