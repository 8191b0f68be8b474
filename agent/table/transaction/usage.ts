/** Usage counters for quotas. They change in the transaction that creates or deletes a resource, so they are exact. */
import { ShoalError } from '../../../proto/error.ts';
import type { Key, Reader, Transaction } from './port.ts';

/** The store must have a table `usage`. */
const usageKey = (projectId: string, kind: string): Key<'usage'> => ['usage', projectId, kind];

export const usageOf = async (reader: Reader<'usage'>, projectId: string, kind: string): Promise<number> =>
  (await reader.get<number>(usageKey(projectId, kind))) ?? 0;

const payerKey = (projectId: string): Key<'usage'> => usageKey(projectId, '(payer)');

/** The project whose quota this one shares, and whose counters include it. Null: no quota applies. Undefined: its own. */
export const payerOf = async (
  reader: Reader<'usage'>,
  projectId: string,
): Promise<string | null | undefined> =>
  (await reader.get<{ payerId: string | null }>(payerKey(projectId)))?.payerId;

/** What counts against the project's quota, with the usage of all that share it. */
export const quotaUsageOf = async (
  reader: Reader<'usage'>,
  projectId: string,
  kind: string,
): Promise<number> => usageOf(reader, (await payerOf(reader, projectId)) ?? projectId, kind);

/** The project must own nothing yet. */
export const setPayer = (tx: Transaction<'usage'>, projectId: string, payerId: string | null): void =>
  tx.set(payerKey(projectId), { payerId });

/** Throws CONFLICT while the project owns something, which would count against the payer for ever. */
export const removePayer = async (tx: Transaction<'usage'>, projectId: string): Promise<void> => {
  if ((await tx.list('usage', projectId)).some((row) => typeof row === 'number'))
    throw new ShoalError('CONFLICT', 'Some resources still count against it.');
  tx.set(payerKey(projectId), undefined);
};

/** `amount` may be negative. Await one call before the next for the same counter. */
export const addUsage = async (
  tx: Transaction<'usage'>,
  projectId: string,
  kind: string,
  amount: number,
): Promise<void> => {
  if (!projectId) return;
  const add = async (id: string): Promise<void> =>
    tx.set(usageKey(id, kind), (await usageOf(tx, id, kind)) + amount || undefined);
  const [payerId] = await Promise.all([payerOf(tx, projectId), add(projectId)]);
  if (payerId) await add(payerId);
};
