/**
 * How many bytes a sync has yet to fetch. Ids are hashes and owners list them in order, so the place of the last id tells
 * how much of the new partitions has been listed. The rest is taken to lack as many chunks as that part did.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Partition } from '../../ring/port.ts';
import { positionOf } from '../container/position.ts';
import { digestsPerMessageMax } from '../limits.ts';

/** So many ids in ring order ascend by chance once in 40,000 pages. */
const ascendingIdsMin = 8;

/** Of the first and the last, from 0 to 1. Owners list in ring order, and those before format 9 in the order of the ids. */
const placesOf = (ids: readonly ChunkId[]): number[] => {
  const isById = ids.length >= ascendingIdsMin && ids.every((id, at) => id >= (ids[at - 1] ?? id));
  const ends = [...ids.slice(0, 1), ...ids.slice(-1)];
  return ends.map((id) => (isById ? Number.parseInt(id.slice(0, 12), 16) / 2 ** 48 : positionOf(id)));
};

export interface Forecast {
  /** An owner is about to list these partitions, in one list for each `digestsPerMessageMax` of them. */
  begin(partitions: readonly Partition[]): void;
  listed(lacking: readonly ChunkId[]): void;
  /** The owner has listed them all. */
  end(): void;
  /** A chunk that is not in the owners' lists has to be fetched too. */
  found(count: number): void;
  fetched(bytes: number): void;
  /** Undefined until the first chunk has come. */
  bytesLeft(): number | undefined;
}

/** `gained`: the partitions that are new to this host. */
export const forecast = (gained: readonly Partition[]): Forecast => {
  const open = new Set(gained);
  let owner = { open: [] as Partition[], lists: 1, list: 0, place: 0 };
  /** What comes before the first chunk that is lacking was fetched before a restart, and says nothing of the rest. */
  let firstAt: number | undefined;
  let [listed, found, fetched, fetchedBytes] = [0, 0, 0, 0];

  /** In partitions. */
  const progress = (): number =>
    gained.length - open.size + owner.open.length * Math.min(1, (owner.list + owner.place) / owner.lists);
  const moveTo = (place: number): void => {
    if (place < owner.place) owner.list += 1;
    owner.place = place;
  };

  return {
    begin(partitions) {
      const lists = Math.ceil(partitions.length / digestsPerMessageMax);
      owner = { open: partitions.filter((partition) => open.has(partition)), lists, list: 0, place: 0 };
    },
    listed(lacking) {
      for (const place of placesOf(lacking)) {
        moveTo(place);
        firstAt ??= progress();
      }
      listed += lacking.length;
    },
    end() {
      for (const partition of owner.open.splice(0)) open.delete(partition);
    },
    found(count) {
      found += count;
    },
    fetched(bytes) {
      fetched += 1;
      fetchedBytes += bytes;
    },
    bytesLeft() {
      if (fetched === 0) return listed + found === 0 ? 0 : undefined;
      const seen = progress() - (firstAt ?? progress());
      const unlisted = seen > 0 ? (listed * (gained.length - progress())) / seen : 0;
      return Math.max(0, Math.round(((listed + found + unlisted - fetched) * fetchedBytes) / fetched));
    },
  };
};
