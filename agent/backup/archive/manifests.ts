/** Reads the manifests at a target. A manifest is written last, and is what makes a backup exist. */
import { codec } from '../../../proto/codec.ts';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Listed } from '../target/port.ts';
import { smallRequestsMax } from './limits.ts';
import { clustersFolder, folderOf, isPlainId, lastSegment } from './names.ts';
import type { Manifest } from './port.ts';
import { damaged, type SealedStore } from './sealed-store.ts';

export const manifestCodec = codec<Manifest>('the manifest of a backup');

export interface FoundBackup {
  readonly id: string;
  readonly object: Listed;
  readonly manifest: Manifest | ShoalError;
}

/** Undefined if it is missing. */
export const getManifest = async (
  store: SealedStore,
  name: string,
  signal: AbortSignal,
): Promise<Manifest | undefined> => {
  const bytes = await store.get(name, signal);
  return bytes && manifestCodec.decode(bytes);
};

/** For a name that the target has listed. Throws DAMAGED if it then denies having it. */
export const getListedManifest = async (
  store: SealedStore,
  name: string,
  signal: AbortSignal,
): Promise<Manifest> => {
  const manifest = await getManifest(store, name, signal);
  if (!manifest) throw damaged(store, name, 'is listed, but cannot be fetched');
  return manifest;
};

export const clustersAt = async (store: SealedStore, signal: AbortSignal): Promise<string[]> =>
  (await store.folders(clustersFolder, signal)).filter(isPlainId);

export const findBackups = async (
  store: SealedStore,
  clusterId: string,
  signal: AbortSignal,
): Promise<FoundBackup[]> => {
  const read = async (object: Listed): Promise<FoundBackup[]> => {
    const id = lastSegment(object.name);
    // A file that is still being written has another name.
    if (!isPlainId(id)) return [];
    const manifest = await getListedManifest(store, object.name, signal).catch((thrown) =>
      hasCode(thrown, 'DAMAGED', 'NOT_ACCEPTABLE') ? thrown : Promise.reject(thrown),
    );
    return [{ id, object, manifest }];
  };
  return (await mapLimit(store.list(folderOf(clusterId, 'backups'), signal), smallRequestsMax, read)).flat();
};

export const readable = (found: readonly FoundBackup[]): Manifest[] =>
  found.flatMap(({ manifest }) => (manifest instanceof ShoalError ? [] : [manifest]));
