/** Notices objects that vanished from the target, as after a lifecycle rule of the bucket, before a run counts on them. */
import { hasCode } from '../../../proto/error.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { archivedFault } from '../target/port.ts';
import { damageOf } from './damage.ts';
import { takeInventory } from './inventory.ts';
import { dataName, manifestName } from './names.ts';
import { archiveIn } from './open-archive.ts';
import type { Manifest, Place } from './port.ts';
import { damaged, type SealedStore } from './sealed-store.ts';
import type { SentIndex } from './sent-index.ts';
import { copiesOf } from './spare.ts';
import { neededChunks } from './walk-backup.ts';

export interface OwnFolder {
  readonly runtime: Pick<Runtime, 'clock'>;
  readonly store: SealedStore;
  readonly index: SentIndex;
  readonly clusterId: string;
  foundDamage(backupId: string, error: string): Promise<void>;
}

interface Search {
  /** Objects that readers have found damaged, which a listing may not show. */
  readonly suspects: readonly string[];
  /** No upload is under way, so a row without an object can be forgotten. */
  readonly isAlone: boolean;
}

/** Reports the backups that lack an object, and then forgets those objects. So a crash in between loses no report. */
export const findLost = async (
  folder: OwnFolder,
  { suspects, isAlone }: Search,
  signal: AbortSignal,
): Promise<void> => {
  const { runtime, store, index, clusterId } = folder;
  const archive = archiveIn(runtime, store);
  const faultAt = await takeInventory(store, clusterId, signal);
  const suspected = new Set(suspects);

  /** A read confirms what the listing says, except of an archived object, which is thawed only for some days. */
  const check = async (place: Place): Promise<void> => {
    const fault = faultAt(place);
    if (fault === archivedFault) throw damaged(store, dataName(clusterId, place.object), fault);
    if (fault || suspected.has(place.object)) await archive.getChunk(clusterId, { place }, signal);
  };
  const checkBackup = async (manifest: Manifest): Promise<void> => {
    const getBlob = async (place: Place, isList: boolean): Promise<Uint8Array | undefined> => {
      for (const copy of copiesOf(place)) await check(copy);
      if (!isList) return undefined;
      return archive.getChunk(clusterId, { place }, signal).catch((thrown) => {
        if (hasCode(thrown, 'DAMAGED')) suspected.add(place.object);
        throw thrown;
      });
    };
    for await (const { place } of neededChunks(manifest, getBlob)) await check(place);
  };
  const reportBackups = async (): Promise<void> => {
    for (const manifest of (await archive.backups(clusterId, signal)).backups.toReversed()) {
      const damage = await damageOf(checkBackup(manifest));
      // Prune deletes the manifest before the objects.
      if (damage && (await store.get(manifestName(clusterId, manifest.id), signal)))
        await folder.foundDamage(manifest.id, damage.message);
    }
  };

  let reported = suspects.length > 0 ? reportBackups() : undefined;
  await reported;
  // An upload that was cut off also leaves a row without an object. No backup needs that one.
  await index.eachObject(async (whole) => {
    if (!faultAt(whole)) return;
    reported ??= reportBackups();
    await reported;
    if (isAlone && (await damageOf(check(whole)))) await index.forget(whole.object);
  }, signal);
  for (const object of suspected) await index.forget(object);
};
