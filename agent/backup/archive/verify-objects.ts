/** Reads every object of a backup. It goes on after damage, to find all that must be sent again. */

import { hasCode, type ShoalError } from '../../../proto/error.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import { readsMax, seenPlacesMax } from './limits.ts';
import type { Archive, Manifest, Place } from './port.ts';
import { copiesOf } from './spare.ts';
import { neededChunks, placeKey } from './walk-backup.ts';

export interface VerifyHooks {
  /** Before each read, which it may delay. */
  willRead(bytes: number): Promise<void>;
  /** Once for each object. */
  damaged(error: ShoalError): Promise<void>;
}

/** Throws NOT_FOUND if the backup expires meanwhile. */
export const verifyObjects = async (
  archive: Archive,
  manifest: Manifest,
  hooks: VerifyHooks,
  signal: AbortSignal,
): Promise<void> => {
  const seen = boundedMap<string, true>(seenPlacesMax);
  const bad = boundedMap<string, true>(seenPlacesMax);
  const read = async (place: Place): Promise<Uint8Array | undefined> => {
    if (bad.has(place.object) || seen.get(placeKey(place))) return undefined;
    seen.set(placeKey(place), true);
    await hooks.willRead(place.bytes);
    try {
      return await archive.getChunk(manifest.clusterId, { place }, signal);
    } catch (thrown) {
      if (!hasCode(thrown, 'DAMAGED')) throw thrown;
      if (bad.has(place.object)) return undefined;
      bad.set(place.object, true);
      // Prune deletes the manifest before the objects.
      await archive.backup(manifest.clusterId, manifest.id, signal);
      await hooks.damaged(thrown);
      return undefined;
    }
  };

  const readCopies = async (place: Place): Promise<Uint8Array | undefined> =>
    (await Promise.all(copiesOf(place).map(read))).find((bytes) => bytes !== undefined);

  // Not `mapLimit`, which keeps a result for each item.
  const reads = gate(readsMax);
  const failures: unknown[] = [];
  try {
    for await (const { place } of neededChunks(manifest, readCopies)) {
      const leave = await reads.enter();
      read(place)
        .catch((thrown) => failures.push(thrown))
        .finally(leave);
      if (failures.length > 0) break;
    }
  } finally {
    for (let place = 0; place < readsMax; place++) await reads.enter();
  }
  if (failures.length > 0) throw failures[0];
};
