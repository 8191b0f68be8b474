/** One file or object of a backup. It reads only the parts that are labelled with the subject's project. */
import { ShoalError } from '../../../../proto/error.ts';
import type { FileRequest } from '../../../../proto/rest/cluster/saved-file.ts';
import type { DiskReader } from '../../../disk/port.ts';
import { openSeals } from '../../../object/seal.ts';
import { dataKeyOf } from '../../../peer/keys/portable-keys.ts';
import { guestDisksOf } from '../../../rewind/files/guest-files.ts';
import type { FilePiece } from '../../../rewind/port.ts';
import type { DisksItem, SavedDisk, VolumeItem } from '../../items.ts';
import type { RestoreParts } from '../running/parts.ts';
import { ageNotes, gapNotes, isOwnVolume, lostVolumeNote } from '../source/losses.ts';
import { readItem } from '../source/saved-item.ts';
import { type Entry, findEntry, type Source } from '../source/source.ts';
import { listObjects } from './saved-buckets.ts';
import { getObject } from './saved-object.ts';

export async function* readSaved(
  { runtime, disks, files }: Pick<RestoreParts, 'runtime' | 'disks' | 'files'>,
  source: Source,
  subject: Pick<Entry, 'kind' | 'id' | 'projectId'>,
  request: FileRequest,
  signal: AbortSignal,
): AsyncGenerator<FilePiece> {
  const entries = await source.entries(subject.projectId);
  const entry = findEntry(entries, subject.kind, subject.id);
  if (!entry) throw new ShoalError('DAMAGED', `The backup lacks ${subject.kind} ${subject.id}`);
  const dataKey = dataKeyOf(source.manifest.keys);

  if (entry.kind === 'bucket') {
    for (const note of gapNotes(source, entry)) yield { note };
    if (request.list) return yield* listObjects(entry, request.path);
    const seals = openSeals(dataKey, runtime.chance, () => false);
    return yield* getObject({ source, entries, seals }, entry, request.path);
  }

  const open = (owner: Entry, saved: SavedDisk | undefined): DiskReader | undefined =>
    saved && disks.openReader(saved.disk, signal, { readChunk: owner.chunkReader(), dataKey });
  const item = await readItem<DisksItem>(entry);
  for (const note of ageNotes(source, item)) yield { note };
  if (item.kind === 'server')
    for (const { id } of item.server.volumes)
      if (isOwnVolume(item.server, id) && !findEntry(entries, 'volume', id))
        yield { note: lostVolumeNote(id) };
  const guestDisks =
    item.kind === 'volume'
      ? [{ reader: open(entry, item.disk) }]
      : await guestDisksOf(item.server.record, async (disk) => {
          if (disk.storage !== 'volume')
            return open(
              entry,
              item.disks.find(({ id }) => id === disk.id),
            );
          const volume = findEntry(entries, 'volume', disk.volumeId);
          return volume && open(volume, (await readItem<VolumeItem>(volume)).disk);
        });
  yield* files.read(subject.projectId, guestDisks, request, signal);
}
