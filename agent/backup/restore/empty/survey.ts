/** Which entries of a backup can be read. The records are repaired to agree with that, before anything is written. */
import { hasCode, ShoalError } from '../../../../proto/error.ts';
import type { RestoreNote } from '../../../../proto/restore.ts';
import { mapLimit } from '../../../base/map-limit.ts';
import { firmwareOf } from '../../../compute/port.ts';
import { damageOf } from '../../archive/damage.ts';
import type { DisksItem, SnapshotItem, VolumeItem } from '../../items.ts';
import { entryNote, lossTexts } from '../source/losses.ts';
import { bucketKey, type ReadBucket, readBucket } from '../source/saved-bucket.ts';
import { readItem } from '../source/saved-item.ts';
import type { Entry } from '../source/source.ts';
import { entriesAtOnce } from './parts.ts';
import type { Captured, CapturedServer } from './plan-restore.ts';

/** It has the servers and volumes whose record and list of chunks are both whole. */
export interface Survey extends Captured {
  readonly records: Entry;
  /** Those of which something is left, by `bucketKey`. */
  readonly buckets: ReadonlyMap<string, ReadBucket>;
  readonly notes: readonly RestoreNote[];
}

const readAll = async (items: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of items) {
    // Reading them is all there is to do.
  }
};

const readDisks = async (entry: Entry): Promise<DisksItem | SnapshotItem> => {
  const item = await readItem(entry);
  if (entry.lacks) throw new ShoalError('DAMAGED', 'Its list of chunks is lost');
  await readAll(entry.chunks());
  return item;
};

const readEach = <Found>(
  entries: readonly Entry[],
  read: (entry: Entry) => Promise<Found>,
): Promise<[Entry, Found | ShoalError][]> =>
  mapLimit(entries, entriesAtOnce, async (entry) => [
    entry,
    await read(entry).catch((thrown) => (hasCode(thrown, 'DAMAGED') ? thrown : Promise.reject(thrown))),
  ]);

/**
 * Throws DAMAGED unless the cloud's records are whole. Without some of them, its rules of access would be others.
 * `contentsNotes` are those on the list of contents. If the cluster has the chunks, disks need no lists of them.
 */
export const surveyEntries = async (
  backupId: string,
  entries: readonly Entry[],
  contentsNotes: readonly RestoreNote[],
  hasChunks = false,
): Promise<Survey> => {
  const of = (...kinds: Entry['kind'][]): Entry[] =>
    entries.filter(({ kind, lacks }) => kinds.includes(kind) && lacks !== 'items');
  const [records] = of('records');
  const damage = records && (await damageOf(readAll(records.read())));
  if (!records || damage)
    throw new ShoalError(
      'DAMAGED',
      `Cannot restore the records of backup ${backupId}. ${damage ? `${damage.message}.` : (contentsNotes[0]?.text ?? 'It has none.')} Choose another backup with --backup`,
    );

  const notes = [...contentsNotes];
  const buckets = new Map<string, ReadBucket>();
  for (const [entry, found] of await readEach(of('bucket'), readBucket))
    if (found instanceof ShoalError) notes.push(entryNote(entry, lossTexts.bucket(found.message)));
    else {
      buckets.set(bucketKey(entry), found);
      if (found.damage) notes.push(entryNote(entry, `${lossTexts.rows} ${found.damage.message}.`));
    }

  const servers = new Map<string, CapturedServer>();
  const volumes = new Map<string, VolumeItem>();
  const loneSnapshots: SnapshotItem[] = [];
  for (const [entry, found] of await readEach(
    of('server', 'volume', 'snapshot'),
    hasChunks ? readItem : readDisks,
  ))
    if (found instanceof ShoalError) notes.push(entryNote(entry, lossTexts.disks(found.message)));
    else if (found.kind === 'volume') volumes.set(entry.id, found);
    else if (found.kind === 'snapshot') loneSnapshots.push(found);
    else
      servers.set(entry.id, {
        record: found.server.record,
        disks: found.disks,
        firmware: firmwareOf(found.server),
      });

  const hasBucket = (projectId: string, id: string): boolean => buckets.has(bucketKey({ projectId, id }));
  return { records, servers, volumes, loneSnapshots, buckets, hasBucket, notes };
};
