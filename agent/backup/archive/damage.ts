/** The one place where a cluster notices damage in its own folder, whoever reads. */
import { hasCode, type ShoalError } from '../../../proto/error.ts';
import { folderOf, lastSegment } from './names.ts';
import { damaged, type SealedStore } from './sealed-store.ts';

/** Undefined if the work succeeds. Other errors than DAMAGED are thrown. */
export const damageOf = (work: Promise<unknown>): Promise<ShoalError | undefined> =>
  work.then(
    () => undefined,
    (thrown) => (hasCode(thrown, 'DAMAGED') ? thrown : Promise.reject(thrown)),
  );

interface DamageReports {
  lostObject(object: string, error: string): Promise<void>;
  lostManifest(backupId: string, error: string): Promise<void>;
}

/** A read returns only after its damage is reported. A manifest that is absent may have expired, and is no damage. */
export const reportingStore = (
  store: SealedStore,
  clusterId: string,
  reports: DamageReports,
): SealedStore => ({
  ...store,
  async get(name, signal) {
    const isData = name.startsWith(folderOf(clusterId, 'data'));
    const bytes = await store.get(name, signal).catch(async (thrown) => {
      if (isData && hasCode(thrown, 'DAMAGED', 'NOT_ACCEPTABLE'))
        await reports.lostObject(lastSegment(name), thrown.message);
      if (name.startsWith(folderOf(clusterId, 'backups')) && hasCode(thrown, 'DAMAGED'))
        await reports.lostManifest(lastSegment(name), thrown.message);
      throw thrown;
    });
    if (isData && !bytes)
      await reports.lostObject(lastSegment(name), damaged(store, name, 'is missing').message);
    return bytes;
  },
});
