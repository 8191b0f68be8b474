/** The real size of a root disk, which is its image's if the flavor has no disk. */
import { ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import type { DiskCatalog } from '../../disk/port.ts';
import { rootBound } from '../image/image-bounds.ts';
import { rootOf } from '../record/disks.ts';
import type { Records } from '../record/records.ts';
import type { Flavor, OwnDisk, Server } from '../record/server.ts';

interface Parts {
  readonly records: Pick<Records, 'bases'>;
  readonly disks: Pick<DiskCatalog, 'get'>;
}

const sizeOf = async ({ records, disks }: Parts, server: Server, root: OwnDisk): Promise<number> => {
  if (root.storage === 'replicated') return (await disks.get(root.id))?.sizeBytes ?? 0;
  const base =
    root.origin.kind === 'image' ? await records.bases.get(server.id, root.origin.imageId) : undefined;
  return base?.record.data?.virtualBytes ?? 0;
};

export const smallerRoot = (leastGiB: number): ShoalError =>
  new ShoalError(
    'BAD_REQUEST',
    `Cannot resize to a flavor with a smaller root disk. It needs at least ${leastGiB} GiB.`,
  );

/** For a resize, which cannot shrink a disk. Throws BAD_REQUEST. */
export const checkRootFits = async (parts: Parts, server: Server, flavor: Flavor): Promise<void> => {
  const root = rootOf(server);
  const sizeBytes = root.storage === 'volume' ? 0 : await sizeOf(parts, server, root);
  if (sizeBytes > rootBound(flavor).bytesMax) throw smallerRoot(Math.ceil(sizeBytes / GiB));
};
