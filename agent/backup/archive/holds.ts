/**
 * A restore protects its backup with a hold: a copy of the manifest, in the folder of the cluster that restores.
 *
 * The restore writes the hold and then looks for the manifest. Prune deletes manifests and then looks for holds. So either the
 * restore finds the backup gone before it has begun, or prune finds the hold and keeps the data.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { dayMs } from '../../../proto/units.ts';
import { earliestMs, hasPassed, latestMs } from '../../runtime/deletion.ts';
import type { Clock } from '../../runtime/ports.ts';
import type { Listed } from '../target/port.ts';
import { holdMs } from './limits.ts';
import { clustersAt, getListedManifest, getManifest, manifestCodec } from './manifests.ts';
import { folderOf, holdName, lastSegment, manifestName } from './names.ts';
import type { Holder, Manifest } from './port.ts';
import type { SealedStore } from './sealed-store.ts';

/** 0 for a name that is no hold's. */
const untilMsOf = (name: string): number => Number(/\.(\d+)$/.exec(name)?.[1] ?? 0);

export const noBackup = (store: SealedStore, id: string): ShoalError =>
  new ShoalError(
    'NOT_FOUND',
    `There is no backup "${id}" at ${store.label}. It may have expired or been deleted`,
    { details: { backupId: id } },
  );

export const openHolds = (clock: Pick<Clock, 'wallMs' | 'agreement'>, store: SealedStore) => {
  /** The holder's clock may have been behind, so the target's own time of the object counts too. */
  const hasExpired = ({ name, modifiedAtMs }: Listed): boolean =>
    hasPassed(clock, Math.max(untilMsOf(name), modifiedAtMs ? modifiedAtMs + holdMs - dayMs : 0));

  async function* holdsOf({ clusterId, id }: Holder, signal: AbortSignal) {
    for await (const object of store.list(folderOf(clusterId, 'holds'), signal))
      if (lastSegment(object.name).startsWith(`${id}.`)) yield object;
  }

  return {
    async hold(manifest: Manifest, holder: Holder, signal: AbortSignal): Promise<boolean> {
      const nowMs = latestMs(clock);
      const untilMs = nowMs - (nowMs % dayMs) + holdMs;
      const earlier = (await Array.fromAsync(holdsOf(holder, signal))).map(({ name }) => untilMsOf(name));
      if (earlier.includes(untilMs)) return true;
      const name = holdName(holder.clusterId, holder.id, untilMs);
      const isHeld = await store.put(name, [manifestCodec.encode(manifest)], signal).then(
        () => true,
        (thrown) => (hasCode(thrown, 'FORBIDDEN', 'DISK_FULL') ? false : Promise.reject(thrown)),
      );
      if (earlier.some((earlierMs) => earlierMs > nowMs)) return isHeld;
      if (await store.get(manifestName(manifest.clusterId, manifest.id), signal)) return isHeld;
      await this.release(holder, signal);
      throw noBackup(store, manifest.id);
    },

    async heldBy(holder: Holder, signal: AbortSignal): Promise<Manifest | undefined> {
      for await (const { name } of holdsOf(holder, signal)) {
        const manifest = untilMsOf(name) > earliestMs(clock) && (await getManifest(store, name, signal));
        if (manifest) return manifest;
      }
      return undefined;
    },

    async release(holder: Holder, signal: AbortSignal): Promise<void> {
      try {
        for await (const object of holdsOf(holder, signal)) await store.delete(object, signal);
      } catch {
        // It expires.
      }
    },

    /** The backups of one cluster that any cluster holds. Throws DAMAGED if they cannot all be listed and read. */
    async held(clusterId: string, signal: AbortSignal): Promise<Manifest[]> {
      const manifests: Manifest[] = [];
      const holderIds = await clustersAt(store, signal);
      if (!holderIds.includes(clusterId))
        throw new ShoalError('DAMAGED', `The target ${store.label} does not list this cluster's folder`);
      // A renewal may be written behind the listing, but the hold before it lasts at least another day.
      for (const holderId of holderIds)
        for await (const object of store.list(folderOf(holderId, 'holds'), signal)) {
          if (untilMsOf(object.name) === 0 || hasExpired(object)) continue;
          const manifest = await getListedManifest(store, object.name, signal);
          if (manifest.clusterId === clusterId) manifests.push(manifest);
        }
      return manifests;
    },

    async deleteExpired(clusterId: string, signal: AbortSignal): Promise<void> {
      for await (const object of store.list(folderOf(clusterId, 'holds'), signal)) {
        if (untilMsOf(object.name) === 0 || !hasExpired(object)) continue;
        if ((await store.delete(object, signal)).state === 'refused') return;
      }
    },
  };
};
