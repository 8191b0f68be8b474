/** Usage counters for quotas. They change in the transaction that creates or deletes a resource, so they are exact. */
import type { Key, Reader, Transaction } from './port.ts';

/** The store must have a table `usage`. */
const usageKey = (projectId: string, kind: string): Key<'usage'> => ['usage', projectId, kind];

export const usageOf = async (reader: Reader<'usage'>, projectId: string, kind: string): Promise<number> =>
  (await reader.get<number>(usageKey(projectId, kind))) ?? 0;

/** `amount` may be negative. Await one call before the next for the same counter. */
export const addUsage = async (
  tx: Transaction<'usage'>,
  projectId: string,
  kind: string,
  amount: number,
): Promise<void> => {
  if (projectId)
    tx.set(usageKey(projectId, kind), (await usageOf(tx, projectId, kind)) + amount || undefined);
};
