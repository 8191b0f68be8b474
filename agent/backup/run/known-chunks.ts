/**
 * Finds chunks in the last backup's list, which saves a look at the target's index for each. A resource lists its chunks
 * in nearly the same order every time, so a window that slides over the old list finds them in bounded memory.
 */
import { hasCode } from '../../../proto/error.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import type { Place, StoredChunk } from '../archive/port.ts';

/** About 3 MiB. Half of it lies ahead of the last chunk that was found. */
const windowChunks = 8_192;

export interface KnownChunks {
  /** Moves the window on. Call it before each batch of look-ups. */
  slide(): Promise<void>;
  get(id: string): Place | undefined;
  /** The target had a chunk that the window lacked. It may lie further on, behind many that were deleted. */
  missed(): void;
}

export const knownChunks = (
  list: AsyncIterable<StoredChunk> | undefined,
  size = windowChunks,
): KnownChunks => {
  const window = boundedMap<string, { readonly place: Place; readonly position: number }>(size);
  let rest = list?.[Symbol.asyncIterator]();
  let read = 0;
  let reached = 0;
  return {
    async slide() {
      try {
        while (rest && read < reached + size / 2) {
          const { done, value } = await rest.next();
          if (done) rest = undefined;
          else window.set(value.id, { place: value.place, position: read++ });
        }
      } catch (error) {
        if (!hasCode(error, 'DAMAGED')) throw error;
        rest = undefined;
        window.clear();
      }
    },
    get(id) {
      const found = window.peek(id);
      // One step at a time, since a chunk that is listed twice has its later position.
      if (found && found.position >= reached) reached = Math.min(found.position + 1, reached + 16);
      return found?.place;
    },
    missed() {
      reached += 2;
    },
  };
};
