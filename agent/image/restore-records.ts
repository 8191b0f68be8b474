/** The Image service's part of a restore: ends uploads and imports, and drops the images whose bytes are gone. */
import type { Uuid } from '../../proto/ids.ts';
import { type Claim, type Content, contentLength } from '../chunk/port.ts';
import { type Repair, repair } from '../flow/repair-records.ts';
import type { RestoreDraft } from '../flow/restore-draft.ts';
import { clusterKeyOf, clusterStoreName, splitKey, usedBlobs } from './blobs.ts';
import { claimImage } from './judge-image.ts';
import { manifestBlobKey } from './manifest.ts';
import { chunkUser, type ImageRow, imageKind, type ManifestRow } from './records.ts';
import { changeTask, runningTask } from './task.ts';

const manifestTable = 'image-manifest';

export interface ImageContent {
  readonly content: Content;
  readonly user: string;
  readonly claim: Claim;
}

const withoutWork = (draft: RestoreDraft, image: ImageRow): ImageRow => {
  const { garbage: _, ...row } = { ...image, upload: null, importing: null, preparing: null, staged: null };
  const hasData = row.status === 'active' || row.status === 'deactivated';
  if (row.status !== 'queued' && !hasData)
    draft.leaveOut('image', row, 'Its upload or import had not ended. It is queued, without data.');
  const ended = runningTask(row)
    ? changeTask(row, { status: 'failure', message: 'The cloud was restored from a backup.' })
    : row;
  return hasData ? ended : { ...ended, status: 'queued', data: null, locations: [] };
};

/** Adds to `contents` what the images that stay need of the chunk store. */
export const imageRepair = (draft: RestoreDraft, contents: ImageContent[]): Repair => {
  const pages = Map.groupBy(draft.list<ManifestRow>(manifestTable), ({ partitionKey, sortKey }) =>
    manifestBlobKey(partitionKey, sortKey),
  );
  draft.take(manifestTable);
  const isComplete = (key: string, bytes: number | undefined): boolean =>
    pages.get(key)?.reduce((sum, { row }) => sum + contentLength(row.content), 0) === bytes;
  const retire = (id: Uuid): undefined => void draft.set('image-id', id, 'id', { owner: null });

  const prepare = (saved: ImageRow): ImageRow | undefined => {
    if (saved.status === 'deleted') return retire(saved.id);
    const { disk, cached, ...rest } = withoutWork(draft, saved);
    // Both are made again when the image is next used.
    const image: ImageRow = {
      ...rest,
      ...(disk && isComplete(disk.key, disk.bytes) && { disk }),
      ...(cached && isComplete(cached, rest.data?.bytes) && { cached }),
    };
    const key = clusterKeyOf(image);
    if (key !== undefined && !isComplete(key, image.data?.bytes)) {
      draft.note('repaired', 'image', image, 'Dropped, because its data was deleted during the backup.');
      return retire(image.id);
    }
    if (key === undefined && image.data)
      draft.leaveOut(
        'image',
        image,
        'Its data is only in a store outside the cluster, and is read from there.',
      );
    const blobs = Map.groupBy(usedBlobs(image), ({ store }) => store === clusterStoreName);
    const borrowed = blobs.get(false);
    for (const key of new Set(blobs.get(true)?.map((blob) => blob.key)))
      for (const { partitionKey, sortKey, row } of pages.get(key) ?? []) {
        draft.set(manifestTable, partitionKey, sortKey, row);
        contents.push({ ...row, user: chunkUser(...splitKey(key)), claim: claimImage(...splitKey(key)) });
      }
    return { ...image, ...(borrowed && { borrowed }) };
  };
  return repair(imageKind, { prepare });
};
