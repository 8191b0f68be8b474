/**
 * What was looked up last. Each operation on a row asks for the same few keys first (its group's fence, its partition's cutoff),
 * most of which are not there, and lmdb takes a snapshot and walks its tree to say so.
 */
import type { Change } from './changes.ts';
import { compareKeys, hashOf } from './key.ts';
import type { KeyValueReader } from './key-value.ts';
import { cachedKeysMax, cachedValueBytesMax } from './limits.ts';

export interface ReadCache extends Pick<KeyValueReader, 'get'> {
  /** What is below may change while `write` runs, and at no other time: nothing is kept meanwhile. */
  around(write: () => Promise<void>): Promise<void>;
}

export const openReadCache = (below: KeyValueReader['get']): ReadCache => {
  /** By hash: a key takes the place of the one before. */
  const slots = new Array<Change | undefined>(cachedKeysMax).fill(undefined);
  let writes = 0;
  return {
    get(key) {
      const slot = hashOf(key) % cachedKeysMax;
      const kept = slots[slot];
      if (kept && compareKeys(kept.key, key) === 0) return kept.value;
      const value = below(key);
      // Copies: a part of node's pool of buffers would keep all of it.
      if (writes === 0 && (value?.length ?? 0) <= cachedValueBytesMax)
        slots[slot] = { key: new Uint8Array(key), value: value && new Uint8Array(value) };
      return value;
    },
    async around(write) {
      writes++;
      slots.fill(undefined);
      try {
        await write();
      } finally {
        writes--;
      }
    },
  };
};
