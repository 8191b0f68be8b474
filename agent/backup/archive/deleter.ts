/** Deletes for one prune, and counts what came of it. */
import type { Listed } from '../target/port.ts';
import { refusalsMax } from './limits.ts';
import type { Pruned } from './port.ts';
import type { SealedStore } from './sealed-store.ts';

type Kind = 'backups' | 'objects';

export interface Deleter {
  /** False if the object stays. It stops asking a target that refuses everything. */
  remove(kind: Kind, object: Listed): Promise<boolean>;
  /** Whether no expired backup could be deleted. */
  isRefused(): boolean;
  result(): Pruned;
}

export const openDeleter = (store: SealedStore, signal: AbortSignal): Deleter => {
  const removed = { backups: 0, objects: 0 };
  const refused = { backups: 0, objects: 0 };
  let [freedBytes, hidden, reason] = [0, 0, ''];
  return {
    async remove(kind, object) {
      const isWorthAsking = removed[kind] > 0 || refused[kind] < refusalsMax;
      const deletion = isWorthAsking
        ? await store.delete(object, signal)
        : ({ state: 'refused', reason } as const);
      if (deletion.state === 'refused') {
        refused[kind]++;
        reason = deletion.reason;
        return false;
      }
      removed[kind]++;
      if (deletion.state === 'hidden') hidden++;
      else freedBytes += object.bytes;
      return true;
    },
    isRefused: () => refused.backups > 0 && removed.backups === 0,
    result() {
      const warnings: string[] = [];
      if (refused.backups + refused.objects > 0)
        warnings.push(
          `The target refused to delete ${refused.backups} expired backups and ${refused.objects} unused objects, ` +
            `because of Object Lock or credentials that cannot delete. Their space was not given back. ${reason}`,
        );
      if (hidden > 0)
        warnings.push(
          `The bucket only added delete markers to ${hidden} objects, so their space was not given back. ` +
            'The credentials need s3:ListBucketVersions and s3:DeleteObjectVersion',
        );
      return { removedBackups: removed.backups, removedObjects: removed.objects, freedBytes, warnings };
    },
  };
};
