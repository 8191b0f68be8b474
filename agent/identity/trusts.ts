/**
 * Trusts as they are kept: a register each, because their uses are counted, and an index of what a trust hangs on. When one
 * of those goes, whoever removes it removes the trust too (removal.ts). The index is written before the record and removed
 * after it, so what kill -9 leaves is a row that leads nowhere.
 */
import { ShoalError } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { Clock } from '../runtime/ports.ts';
import type { Registers, Rows, Tables } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { isDefined } from './effective.ts';
import { unauthorized } from './error.ts';
import { listRowsMax, pageRowsMax, readsMax, trustsMax } from './limits.ts';
import type { TrustRow } from './records.ts';

/** `trust`: the one that it was made with. */
export type TrustRoot =
  | { readonly kind: 'trustor' | 'trustee' | 'project' | 'trust'; readonly id: string }
  | { readonly kind: 'all' };

export interface Trusts {
  /** Also one that has ended. */
  get(id: string): Promise<TrustRow | undefined>;
  /** By id, up to `listRowsMax`; also those that have ended. */
  on(root: TrustRoot): Promise<readonly TrustRow[]>;
  /** May it still be used? */
  isOpen(row: TrustRow): boolean;
  /** Throws FORBIDDEN when the trustor has too many. */
  create(row: TrustRow): Promise<void>;
  /** Counts one use, once for as many callers as there are. Throws NOT_AUTHENTICATED when none is left. */
  use(id: string): Promise<void>;
  delete(row: TrustRow): Promise<void>;
}

export const rootKey = (root: TrustRoot): string => (root.kind === 'all' ? 'all' : `${root.kind}/${root.id}`);

export const rootsOf = ({ trustorId, trusteeId, projectId, parentId }: TrustRow): readonly TrustRoot[] => [
  { kind: 'all' },
  { kind: 'trustor', id: trustorId },
  { kind: 'trustee', id: trusteeId },
  ...(projectId === null ? [] : [{ kind: 'project', id: projectId } as const]),
  ...(parentId === undefined ? [] : [{ kind: 'trust', id: parentId } as const]),
];

export const openTrusts = ({ tables, clock }: { readonly tables: Tables; readonly clock: Clock }): Trusts => {
  const records: Registers<TrustRow> = tables.registers({ name: 'identity.trust' });
  const index: Rows<{ readonly given: true }> = tables.rows({ name: 'identity.trust-on' });

  const isOpen = ({ expiresAtMs, remainingUses }: TrustRow): boolean =>
    remainingUses !== 0 && (expiresAtMs === null || clock.wallMs() < expiresAtMs);

  const on = async (root: TrustRoot): Promise<readonly TrustRow[]> => {
    const ids: string[] = [];
    for await (const { sortKey } of walkRows(index, rootKey(root), { limit: pageRowsMax })) {
      ids.push(sortKey);
      if (ids.length === listRowsMax) break;
    }
    return (await mapLimit(ids, readsMax, (id) => records.get(id, ''))).filter(isDefined);
  };

  const remove = async (row: TrustRow): Promise<void> => {
    await records.change(row.id, '', () => undefined);
    await Promise.all(rootsOf(row).map((root) => index.delete(rootKey(root), row.id)));
  };

  return {
    isOpen,
    on,
    get: (id) => records.get(id, ''),
    async create(row) {
      const trustor = { kind: 'trustor', id: row.trustorId } as const;
      const isFull = async () => (await index.tally(rootKey(trustor))).rows >= trustsMax;
      if (await isFull()) {
        const ended = (await on(trustor)).filter((one) => !isOpen(one));
        await mapLimit(ended, readsMax, remove);
        if (ended.length === 0 || (await isFull()))
          throw new ShoalError(
            'FORBIDDEN',
            `Cannot keep more than ${trustsMax} trusts of one user: delete unused ones`,
          );
      }
      await Promise.all(rootsOf(row).map((root) => index.put(rootKey(root), row.id, { given: true })));
      await records.change(row.id, '', (current) => current ?? row);
    },
    async use(id) {
      await records.change(id, '', (current) => {
        if (!current || current.remainingUses === 0) throw unauthorized(`Could not find trust: ${id}.`);
        return current.remainingUses === null
          ? current
          : { ...current, remainingUses: current.remainingUses - 1 };
      });
    },
    delete: remove,
  };
};
