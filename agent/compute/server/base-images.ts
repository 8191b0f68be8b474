/**
 * A server's disk is a layer over its image. Each server holds its own reference to the image's chunks, so that its
 * host can fetch the base file again after the image was deleted.
 */
import type { ContentStore } from '../../chunk/port.ts';
import type { BootImages, StoredImage } from '../host/image-files.ts';
import { bootKey, type Records, type Server } from '../records.ts';

export interface BaseImages {
  /** Idempotent. Throws NOT_FOUND if the image was deleted before the first call. */
  retain(server: Server): Promise<StoredImage>;
  /** Idempotent. */
  release(serverId: string): Promise<void>;
}

const chunkUser = (serverId: string): string => `server:${serverId}`;

export const openBaseImages = (parts: {
  readonly records: Records;
  readonly images: Pick<BootImages, 'open'>;
  readonly content: Pick<ContentStore, 'retain' | 'release'>;
}): BaseImages => {
  const { records, images, content } = parts;
  return {
    async retain({ id, image }) {
      const known = await records.bases.get(id, bootKey);
      if (known?.isRetained) return known;
      const { record, content: chunks } = await images.open(image.id);
      const base = {
        record: { id: record.id, diskFormat: record.diskFormat, data: record.data },
        content: chunks,
      };
      // The row comes first, so that `release` finds the references of an attempt that was cut short.
      await records.bases.put(id, bootKey, { ...base, isRetained: false });
      await content.retain(chunks, chunkUser(id));
      // The references only count if the image still held the chunks when they were written.
      await images.open(image.id);
      await records.bases.put(id, bootKey, { ...base, isRetained: true });
      return base;
    },
    async release(serverId) {
      const base = await records.bases.get(serverId, bootKey);
      if (!base) return;
      await content.release(base.content, chunkUser(serverId));
      await records.bases.delete(serverId, bootKey);
    },
  };
};
