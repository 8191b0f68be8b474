/**
 * A local disk is a layer over its image. Each server holds its own reference to the image's chunks, so that its
 * host can fetch the base file again after the image was deleted.
 */
import type { ContentStore } from '../../chunk/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { BootImages, StoredImage } from '../host/image-files.ts';
import { walkPageRows } from '../limits.ts';
import type { Records } from '../records.ts';

export interface BaseImages {
  /** Idempotent. Throws NOT_FOUND if the image was deleted before the first call. */
  retain(serverId: string, imageId: string, signal?: AbortSignal): Promise<StoredImage>;
  /** Releases all images of the server. Idempotent. */
  release(serverId: string): Promise<void>;
}

const chunkUser = (serverId: string): string => `server:${serverId}`;

export const openBaseImages = (parts: {
  readonly records: Records;
  readonly images: Pick<BootImages, 'openDisk'>;
  readonly content: Pick<ContentStore, 'retain' | 'release'>;
}): BaseImages => {
  const { records, images, content } = parts;
  return {
    async retain(serverId, imageId, signal) {
      const known = await records.bases.get(serverId, imageId);
      if (known?.isRetained) return known;
      const { format, bytes, sha512, virtualBytes, content: chunks } = await images.openDisk(imageId, signal);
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
