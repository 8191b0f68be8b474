/**
 * Tells the chunk store whether an image uses the chunks that a dead agent was writing. If that agent's lease is still in
 * the row, it is ended first, so that the answer "no" holds for good.
 */
import type { Uuid } from '../../proto/ids.ts';
import type { Claim, Judge } from '../chunk/port.ts';
import { inCluster, keyOf, usedBlobs, withGarbage, without, withoutLease } from './blobs.ts';
import type { Manifests } from './manifest.ts';
import { type ImageRow, imagePartition, leaseNames, type Records } from './records.ts';

export const imageClaims = 'image';

export const claimImage = (id: Uuid, upload: Uuid): Claim => ({ of: imageClaims, id, name: upload });

const uses = (row: ImageRow | undefined, upload: string): boolean =>
  row !== undefined && without([inCluster(keyOf(row.id, upload as Uuid))], usedBlobs(row)).length === 0;

export const judgeImage =
  ({
    images,
    manifests,
  }: Pick<Records, 'images'> & { readonly manifests: Pick<Manifests, 'delete'> }): Judge =>
  async ({ id, name: upload }, _user, endedMs) => {
    if (endedMs === null) return uses(await images.get(imagePartition, id), upload) || undefined;
    const row = await images.change(
      imagePartition,
      id,
      (old) =>
        old &&
        withGarbage(old, leaseNames.filter((name) => old[name]?.id === upload).reduce(withoutLease, old)),
    );
    if (uses(row, upload)) return true;
    await manifests.delete(id as Uuid, upload as Uuid);
    return false;
  };
