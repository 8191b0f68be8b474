/**
 * Servers, volumes and other images refer to an image by its id long after it is deleted, so an id names one image for ever.
 * A caller reserves the id that it chooses, and every id is retired before the row of its image is removed.
 */
import { ShoalError } from '../../proto/error.ts';
import type { Registers, Tables } from '../table/port.ts';

/** `owner` is the project that reserved the id, and null once the id is retired. */
interface UsedId {
  readonly owner: string | null;
}

export interface UsedIds {
  /**
   * Call it after finding no row with this id: an image that had the id has then retired it. The same owner may reserve
   * an id again, so that a creation which failed can be repeated. Throws CONFLICT.
   */
  reserve(id: string, owner: string): Promise<void>;
  /** Idempotent. */
  retire(id: string): Promise<void>;
}

export const idTaken = (id: string): ShoalError =>
  new ShoalError('CONFLICT', `Image ID ${id} already exists!`);

export const openUsedIds = (tables: Tables): UsedIds => {
  const ids: Registers<UsedId> = tables.registers({ name: 'image-id', wide: 6 });
  return {
    async reserve(id, owner) {
      await ids.change(id, 'id', (old) => {
        if (old && old.owner !== owner) throw idTaken(id);
        return old ?? { owner };
      });
    },
    async retire(id) {
      await ids.change(id, 'id', (old) => (old?.owner === null ? old : { owner: null }));
    },
  };
};
