/**
 * A local disk is a layer over its image. Each server holds its own reference to the image's chunks, so that its
 * host can fetch the base file again after the image was deleted.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { ContentStore } from '../../chunk/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { type Bound, checkBound } from '../disk/image-bounds.ts';
import type { BootImages, StoredImage } from '../host/image-files.ts';
import { walkPageRows } from '../limits.ts';
import type { Records, Server } from '../records.ts';
import { isReplacement } from './source-image.ts';

export interface BaseImages {
  /** Idempotent. Throws NOT_FOUND if the image was deleted before the first call, and BAD_REQUEST if it exceeds the bound. */
  retain(server: Server, imageId: string, signal?: AbortSignal, bound?: Bound): Promise<StoredImage>;
  /** Releases all images of the server. Idempotent. */
  release(serverId: string): Promise<void>;
}

export const chunkUser = (serverId: string): string => `server:${serverId}`;

/** A server of format 1 may never have retained the image that it was created from. */
const hasFirstImage = ({ macAddress, rebuiltAtMs, taskState, image }: Server, imageId: string): boolean =>
  macAddress !== null && image.id === imageId && rebuiltAtMs === undefined && taskState !== 'rebuilding';

export const openBaseImages = (parts: {
  readonly records: Records;
  readonly images: Pick<BootImages, 'openDisk'>;
  readonly content: Pick<ContentStore, 'retain' | 'release'>;
}): BaseImages => {
  const { records, images, content } = parts;
  return {
    async retain(server, imageId, signal, bound) {
      const serverId = server.id;
      const known = await records.bases.get(serverId, imageId);
      if (known?.isRetained) {
        const { bytes = 0, virtualBytes } = known.record.data ?? {};
        if (bound) checkBound(bound, { bytes, virtualBytes: virtualBytes ?? bytes });
        return known;
      }
      const image = await images.openDisk(imageId, signal, bound?.bytesMax);
      if (hasFirstImage(server, imageId) && isReplacement(image.record, server.projectId, server.createdAtMs))
        throw new ShoalError('NOT_FOUND', `Image ${imageId} of server ${serverId} was deleted`);
      if (bound) checkBound(bound, image);
      const { format, bytes, sha512, virtualBytes, content: chunks } = image;
      const base = {
        record: { id: imageId, diskFormat: format, data: { bytes, sha512, virtualBytes } },
        content: chunks,
      };
      // The row comes first, so that `release` finds the references of an attempt that was cut short.
      await records.bases.put(serverId, imageId, { ...base, isRetained: false });
      await content.retain(chunks, chunkUser(serverId));
      // The references only count if the image still held the chunks when they were written.
      await images.openDisk(imageId, signal);
      await records.bases.put(serverId, imageId, { ...base, isRetained: true });
      return base;
    },
    async release(serverId) {
      for await (const { sortKey, row } of walkRows(records.bases, serverId, { limit: walkPageRows })) {
        await content.release(row.content, chunkUser(serverId));
        await records.bases.delete(serverId, sortKey);
      }
    },
  };
};
