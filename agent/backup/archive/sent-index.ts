/**
 * What a target has already, so that it is not sent again. Restoring needs none of it.
 *
 *   backup-sent     target "/" first byte  /  chunk id   ->  place
 *   backup-object   target "/" first byte  /  object     ->  its length and the ids of its chunks
 *
 * A place counts only while its object's row exists. That row is written before the upload and deleted before the object, so a
 * host that stalls and writes a place late cannot revive an object that was pruned.
 */
import { mapLimit } from '../../base/map-limit.ts';
import type { Rows, Tables } from '../../table/port.ts';
import type { Place } from './port.ts';

const rowsInFlightMax = 32;
/** An object's row has up to 70 KiB. */
const pageRows = 32;
const firstBytes = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

export interface SentIndex {
  placeOf(id: string): Promise<Place | undefined>;
  isUsable(object: string): Promise<boolean>;
  /** Before the upload. */
  announce(object: string, ids: readonly string[], bytes: number): Promise<void>;
  /** After the upload. */
  record(places: ReadonlyMap<string, Place>): Promise<void>;
  /** The object's chunks are sent again when they are next needed. */
  forget(object: string): Promise<void>;
  /** Calls `visit` with the whole extent of each object, several at a time. */
  eachObject(visit: (whole: Place) => Promise<void>, signal: AbortSignal): Promise<void>;
  forgetAll(signal: AbortSignal): Promise<void>;
}

export const openSentIndexes = (tables: Tables): ((targetId: string) => SentIndex) => {
  const sent = tables.rows<Place>({ name: 'backup-sent', wide: 6 });
  const objects = tables.rows<{ readonly ids: readonly string[]; readonly bytes: number }>({
    name: 'backup-object',
    wide: 6,
  });

  return (targetId) => {
    const keyOf = (name: string): [string, string] => [`${targetId}/${name.slice(0, 2)}`, name];
    const eachRow = async <Row>(
      rows: Rows<Row>,
      visit: (name: string, row: Row) => Promise<void>,
      signal: AbortSignal,
    ) => {
      const walk = async (firstByte: string): Promise<void> => {
        for (let after = '', more = true; more;) {
          signal.throwIfAborted();
          const page = await rows.range(keyOf(firstByte)[0], { after, limit: pageRows });
          for (const { sortKey, row } of page.entries) await visit(sortKey, row);
          [after, more] = [page.entries.at(-1)?.sortKey ?? '', page.more];
        }
      };
      await mapLimit(firstBytes, rowsInFlightMax, walk, signal);
    };
    return {
      placeOf: (id) => sent.get(...keyOf(id)),
      isUsable: async (object) => (await objects.get(...keyOf(object))) !== undefined,
      announce: (object, ids, bytes) => objects.put(...keyOf(object), { ids, bytes }),
      async record(places) {
        await mapLimit(places, rowsInFlightMax, ([id, place]) => sent.put(...keyOf(id), place));
      },
      async forget(object) {
        const row = await objects.get(...keyOf(object));
        await mapLimit(row?.ids ?? [], rowsInFlightMax, async (id) => {
          if ((await sent.get(...keyOf(id)))?.object === object) await sent.delete(...keyOf(id));
        });
        // Also without a row: its write may have reached only a minority so far.
        await objects.delete(...keyOf(object));
      },
      eachObject: (visit, signal) =>
        eachRow(objects, (object, { bytes }) => visit({ object, offset: 0, bytes }), signal),
      async forgetAll(signal) {
        await eachRow(objects, (object) => objects.delete(...keyOf(object)), signal);
        await eachRow(sent, (id) => sent.delete(...keyOf(id)), signal);
      },
    };
  };
};
