/**
 * Lists of images by owner, member and visibility, so that nobody reads the rows of other projects. The rows decide:
 * whoever finds an image here reads its row before showing it.
 *
 *   note the change ──> change the row ──> write the entries ──> delete the note
 *
 * If the host dies in between, the sweeper writes the entries that the note names. Hosts before format 5 keep no index, so it is
 * used only after all hosts are upgraded and one of them has gone through all rows. Until then the rows are scanned.
 */

import { newUuid } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Amounts } from '../../flow/reservations.ts';
import type { Formats } from '../../membership/formats.ts';
import { hasPassed } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { LedKeys, Registers, Tables } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { indexPageRows, rebuildIndexMs, rowsInFlightMax, scanPageRows, uploadLeaseMs } from '../limits.ts';
import { type ImageRow, imagePartition } from '../records.ts';
import { entriesOf, type IndexEntry, lists, listsChanged } from './entries.ts';

export interface Listed extends IndexEntry {
  readonly id: string;
}

export interface ImageIndex {
  /** The images in any of the lists, each once. */
  read(names: readonly string[]): Promise<Listed[]>;
  usage(project: string): Promise<Amounts>;
  /** Runs a change of the image's row that touches at most these lists, and brings them up to date. */
  changing(
    id: string,
    names: readonly string[],
    change: () => Promise<ImageRow | undefined>,
  ): Promise<ImageRow | undefined>;
  /** Removes an image whose row was not found from these lists, and from its owner's usage. Never throws. */
  forget(image: Listed, names: readonly string[]): Promise<void>;
  /** Finishes the changes of hosts that died. Does nothing except on the host that leads the notes. */
  repair(signal: AbortSignal): Promise<void>;
  /** Enters all rows, if that is due. For one host to call. */
  build(signal: AbortSignal): Promise<void>;
}

interface ChangeNote {
  readonly id: string;
  readonly lists: readonly string[];
  readonly atMs: number;
}

const noteTable = 'image-change';

export const openImageIndex = (parts: {
  readonly runtime: Runtime;
  readonly tables: Tables & LedKeys;
  readonly formats: Formats;
  readonly images: Registers<ImageRow>;
}): ImageIndex => {
  const { tables, formats, images } = parts;
  const { clock, log } = parts.runtime;
  const entries = tables.rows<IndexEntry>({ name: 'image-index', wide: 6, weight: ({ bytes = 0 }) => bytes });
  const notes = tables.rows<ChangeNote>({ name: noteTable, wide: 6 });
  const builds = tables.registers<{ readonly atMs: number }>({ name: 'image-index-build', wide: 6 });
  const scan = () => walkRows(images, imagePartition, { limit: scanPageRows });
  let wasBuilt = false;

  const markBuilt = async (): Promise<void> => {
    const atMs = clock.wallMs();
    await builds.change(imagePartition, 'last', () => ({ atMs }));
    wasBuilt = true;
  };

  const isBuilt = async (): Promise<boolean> => {
    if (wasBuilt || !formats.has('imageIndex')) return wasBuilt;
    if (await builds.get(imagePartition, 'last')) wasBuilt = true;
    else if ((await images.range(imagePartition, { limit: 1 })).entries.length === 0) await markBuilt();
    return wasBuilt;
  };

  /** Another host may write newer entries meanwhile, so this ends only when the row still says what was written. */
  const write = async (id: string, names: readonly string[], seen: ImageRow | undefined): Promise<void> => {
    for (let row = seen, stale = names; stale.length > 0;) {
      const wanted = entriesOf(row);
      await mapLimit(stale, rowsInFlightMax, (list) => {
        const entry = wanted.get(list);
        return entry ? entries.put(list, id, entry) : entries.delete(list, id);
      });
      const now = await images.get(imagePartition, id);
      stale = listsChanged(row, now).filter((list) => names.includes(list));
      row = now;
    }
  };

  const read: ImageIndex['read'] = async (names) => {
    const found = new Map<string, Listed>();
    const readList = async (list: string): Promise<void> => {
      for await (const { sortKey: id, row } of walkRows(entries, list, { limit: indexPageRows }))
        found.set(id, { ...row, id });
    };
    if (await isBuilt()) await Promise.all(names.map(readList));
    else
      for await (const { row } of scan())
        for (const [list, entry] of entriesOf(row))
          if (names.includes(list)) found.set(row.id, { ...entry, id: row.id });
    return [...found.values()];
  };

  return {
    read,

    async usage(project) {
      const list = lists.ownedBy(project);
      if (await isBuilt())
        return entries.tally(list).then(({ rows, weight }) => ({ count: rows, bytes: weight }));
      const owned = await read([list]);
      return { count: owned.length, bytes: owned.reduce((sum, { bytes = 0 }) => sum + bytes, 0) };
    },

    async changing(id, names, change) {
      const key = newUuid();
      const note = { id, lists: names, atMs: clock.wallMs() };
      const [isInUse] = await Promise.all([isBuilt(), notes.put(imagePartition, key, note)]);
      const row = await change();
      try {
        await write(id, names, row);
        // An older host may yet change the image and leave these entries behind. The note then leads to them.
        if (isInUse) await notes.delete(imagePartition, key);
      } catch (thrown) {
        log.warn('image index not updated, the sweeper will do it', { id, error: String(thrown) });
      }
      return row;
    },

    forget: ({ id, owner }, names) =>
      write(id, [...new Set([...names, lists.all, lists.ownedBy(owner)])], undefined).catch((thrown) =>
        log.warn('stale image entry not removed', { id, error: String(thrown) }),
      ),

    async repair(signal) {
      if (!formats.has('imageIndex')) return;
      for await (const _ of tables.keysLed(noteTable))
        for await (const { sortKey, row } of walkRows(notes, imagePartition, { limit: scanPageRows })) {
          signal.throwIfAborted();
          const isAbandoned = hasPassed(clock, row.atMs + uploadLeaseMs);
          await write(row.id, row.lists, await images.get(imagePartition, row.id));
          if (isAbandoned) await notes.delete(imagePartition, sortKey);
        }
    },

    async build(signal) {
      if (!formats.has('imageIndex')) return;
      const last = await builds.get(imagePartition, 'last');
      if (last && Math.abs(clock.wallMs() - last.atMs) < rebuildIndexMs) return;
      for await (const { row } of scan()) {
        signal.throwIfAborted();
        await write(row.id, [...entriesOf(row).keys()], row);
      }
      await markBuilt();
    },
  };
};
