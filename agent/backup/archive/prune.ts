/**
 * Gives space back, in this cluster's folder only.
 *
 *   delete expired manifests -> mark what the others and the holds need -> for each batch of other objects:
 *                                                                          forget them, `mayDelete`, delete them
 *
 * A run that starts after `mayDelete` cannot find a forgotten object, and one that started before makes `mayDelete` throw. Names
 * are never used again. So a host that stalls at any point, and deletes late, deletes only what nothing needs.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { Retention } from '../../../proto/rest/cluster/backup-target.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Listed } from '../target/port.ts';
import type { OwnFolder } from './find-lost.ts';
import { openHolds } from './holds.ts';
import { pruneBatchObjects, refusalsMax, seenPlacesMax, smallRequestsMax } from './limits.ts';
import { type FoundBackup, findBackups, readable } from './manifests.ts';
import { folderOf, isObjectName, lastSegment } from './names.ts';
import { type ObjectFilter, objectFilter } from './object-filter.ts';
import { archiveIn } from './open-archive.ts';
import type { Place, Pruned, PruneOptions } from './port.ts';
import { keptIds } from './retention.ts';
import { neededChunks, placeKey } from './walk-backup.ts';

export interface PruneParts extends OwnFolder {
  readonly retention: Retention;
  readonly damagedIds: readonly string[];
  /** Stays whatever its time, which a wrong clock may have given it. */
  readonly newestId: string | undefined;
}

/** What a host that died left in a directory. */
const isLeftover = (name: string): boolean => /^[0-9a-f]{32}\.[0-9a-f-]{36}\.tmp$/.test(name);

export const prune = async (parts: PruneParts, { signal, mayDelete }: PruneOptions): Promise<Pruned> => {
  const { runtime, store, index, clusterId } = parts;
  const archive = archiveIn(runtime, store);
  const holds = openHolds(runtime.clock, store);
  const warnings: string[] = [];
  let freedBytes = 0;

  /** Stops asking a target that refuses everything. */
  const deleter = () => {
    const removed = { count: 0, refused: 0 };
    const remove = async (object: Listed): Promise<boolean> => {
      const isGone =
        (removed.count > 0 || removed.refused < refusalsMax) &&
        (await store.delete(object, signal)).state !== 'refused';
      removed[isGone ? 'count' : 'refused']++;
      if (isGone) freedBytes += object.bytes;
      return isGone;
    };
    return { removed, remove };
  };
  const [backups, objects] = [deleter(), deleter()];

  /** Returns the backups that still exist. */
  const expire = async (found: readonly FoundBackup[]): Promise<FoundBackup[]> => {
    const dated = found.map(({ id, object, manifest }) =>
      manifest instanceof ShoalError
        ? { id, atMs: object.modifiedAtMs, isDamaged: true, isComplete: false }
        : {
            id,
            atMs: manifest.startedAtMs,
            isDamaged: parts.damagedIds.includes(id),
            isComplete: manifest.warnings.length === 0,
          },
    );
    const kept = keptIds(dated, parts.retention);
    for (const { id } of await holds.held(clusterId, signal)) kept.add(id);
    const expired = found
      .filter(
        ({ id, manifest }) => !kept.has(id) && id !== parts.newestId && !hasCode(manifest, 'NOT_ACCEPTABLE'),
      )
      .sort((a, b) => a.object.modifiedAtMs - b.object.modifiedAtMs);
    if (expired.length > 0) await mayDelete();
    const gone = new Set<FoundBackup>();
    for (const backup of expired) if (await backups.remove(backup.object)) gone.add(backup);
    return found.filter((backup) => !gone.has(backup));
  };

  /** Throws if a backup cannot be read, because it is then not known what that one needs. */
  const mark = async (left: readonly FoundBackup[]): Promise<ObjectFilter> => {
    for (const { manifest } of left) if (manifest instanceof ShoalError) throw manifest;
    const needed = objectFilter();
    const seen = boundedMap<string, true>(seenPlacesMax);
    for (const manifest of [...readable(left), ...(await holds.held(clusterId, signal))]) {
      const getBlob = async (place: Place, isList: boolean): Promise<Uint8Array | undefined> => {
        needed.add(place.object);
        if (!isList || seen.get(placeKey(place))) return undefined;
        seen.set(placeKey(place), true);
        return archive.getChunk(clusterId, { place }, signal).catch(async (thrown) => {
          if (!hasCode(thrown, 'DAMAGED')) throw thrown;
          await parts.foundDamage(manifest.id, thrown.message);
          await index.forget(place.object);
          throw thrown;
        });
      };
      for await (const { place } of neededChunks(manifest, getBlob)) needed.add(place.object);
    }
    return needed;
  };

  const removeBatch = async (batch: readonly Listed[]): Promise<void> => {
    if (batch.length === 0) return;
    const names = batch.map(({ name }) => lastSegment(name)).filter(isObjectName);
    await mapLimit(names, smallRequestsMax, index.forget, signal);
    await mayDelete();
    await mapLimit(batch, smallRequestsMax, objects.remove, signal);
  };

  const sweep = async (needed: ObjectFilter): Promise<void> => {
    const batch: Listed[] = [];
    for await (const object of store.list(folderOf(clusterId, 'data'), signal)) {
      const name = lastSegment(object.name);
      if (isObjectName(name) ? !needed.has(name) : isLeftover(name)) batch.push(object);
      if (batch.length >= pruneBatchObjects) await removeBatch(batch.splice(0));
    }
    await removeBatch(batch);
  };

  const warnIfUnreadable = (thrown: unknown): undefined => {
    if (!hasCode(thrown, 'DAMAGED', 'NOT_ACCEPTABLE')) throw thrown;
    const warning = `No data is removed while a backup cannot be read. ${thrown.message}`;
    if (!warnings.includes(warning)) warnings.push(warning);
    return undefined;
  };

  const found = await findBackups(store, clusterId, signal);
  const left = (await expire(found).catch(warnIfUnreadable)) ?? found;
  // Where nothing can be deleted, backups pile up, and marking them all would take longer with each run.
  const isHopeless = backups.removed.refused > 0 && backups.removed.count === 0;
  // A listing that lacks the backup that was just made cannot be trusted to have the others.
  const isComplete = parts.newestId === undefined || found.some(({ id }) => id === parts.newestId);
  if (!isComplete)
    warnings.push(`No data is removed, because the target does not list backup ${parts.newestId}`);
  const needed = isHopeless || !isComplete ? undefined : await mark(left).catch(warnIfUnreadable);
  if (needed) await sweep(needed);
  await holds.deleteExpired(clusterId, signal);

  if (backups.removed.refused + objects.removed.refused > 0)
    warnings.push(
      `The target refused to delete ${backups.removed.refused} expired backups and ${objects.removed.refused} unused objects, ` +
        'because of Object Lock or credentials that cannot delete. Their space was not given back',
    );
  return {
    removedBackups: backups.removed.count,
    removedObjects: objects.removed.count,
    freedBytes,
    warnings,
  };
};
