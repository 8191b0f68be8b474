/** Notices objects that vanished from the target, as after a lifecycle rule of the bucket, before a run counts on them. */
import { hasCode } from '../../../proto/error.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type FaultAt, takeInventory } from './inventory.ts';
import { findBackups, readable } from './manifests.ts';
import { dataName } from './names.ts';
import { archiveIn } from './open-archive.ts';
import type { Archive, Manifest, Place } from './port.ts';
import { damaged, type SealedStore } from './sealed-store.ts';
import type { SentIndex } from './sent-index.ts';
import { neededChunks } from './walk-backup.ts';

export interface OwnFolder {
  readonly runtime: Pick<Runtime, 'clock'>;
  readonly store: SealedStore;
  readonly index: SentIndex;
  readonly clusterId: string;
  foundDamage(backupId: string, error: string): Promise<void>;
}

const checkBackup = async (
  { store }: OwnFolder,
  archive: Archive,
  manifest: Manifest,
  faultAt: FaultAt,
  signal: AbortSignal,
) => {
  const check = (place: Place): void => {
    const fault = faultAt(place);
    if (fault) throw damaged(store, dataName(manifest.clusterId, place.object), fault);
  };
  const getBlob = async (place: Place, isList: boolean): Promise<Uint8Array | undefined> => {
    check(place);
    return isList ? archive.getChunk(manifest.clusterId, { place }, signal) : undefined;
  };
  for await (const { place } of neededChunks(manifest, getBlob)) check(place);
};

/** Reports the backups that lack an object, and then forgets those objects. So a crash in between loses no report. */
export const findLost = async (folder: OwnFolder, signal: AbortSignal): Promise<void> => {
  const { runtime, store, index, clusterId } = folder;
  const faultAt = await takeInventory(store, clusterId, signal);
  const reportBackups = async (): Promise<void> => {
    const archive = archiveIn(runtime, store);
    const manifests = readable(await findBackups(store, clusterId, signal));
    for (const manifest of manifests.sort((a, b) => a.startedAtMs - b.startedAtMs))
      await checkBackup(folder, archive, manifest, faultAt, signal).catch((thrown) =>
        hasCode(thrown, 'DAMAGED') ? folder.foundDamage(manifest.id, thrown.message) : Promise.reject(thrown),
      );
  };
  let reported: Promise<void> | undefined;
  // An upload that was cut off also leaves a row without an object. No backup needs that one.
  await index.eachObject(async (whole) => {
    if (!faultAt(whole)) return;
    reported ??= reportBackups();
    await reported;
    await index.forget(whole.object);
  }, signal);
};
