/** A service's quotas. They are checked in the transaction that counts the usage, so parallel requests cannot exceed them. */
import type { Key, Reader, Transaction } from './port.ts';
import { usageOf } from './usage.ts';

/** By counter. In limits, -1 or no entry is unlimited. */
export type Amounts = Readonly<Record<string, number>>;

/** `Owner` is a project's id, or whatever else has limits of its own. Keys and rows are part of the stored format. */
export interface QuotaSchema<Limits, Owner, Row> {
  readonly builtIn: Limits;
  /** The owner whose limits are the defaults of all others, if operators can change those. */
  readonly defaults?: Owner;
  keyOf(owner: Owner | string): Key;
  toRow(limits: Partial<Limits>, owner: Owner): Row;
  fromRow(row: Row): Partial<Limits>;
  overQuota(counter: string, limit: number, requested: number, used: number): Error;
}

export const projectQuotas = <Limits extends Amounts, Owner, Row>(
  schema: QuotaSchema<Limits, Owner, Row>,
) => {
  const { builtIn, defaults, keyOf, toRow, fromRow, overQuota } = schema;
  const ownLimits = async (reader: Reader, owner: Owner | string | undefined) => {
    const row = owner === undefined ? undefined : await reader.get<Row>(keyOf(owner));
    return row && fromRow(row);
  };
  const limitsOf = async (reader: Reader, owner: Owner | string): Promise<Limits> =>
    Object.assign(
      {},
      builtIn,
      ...(await Promise.all([defaults, owner].map((each) => ownLimits(reader, each)))),
    );

  return {
    limitsOf,
    hasLimits: async (reader: Reader, owner: Owner): Promise<boolean> =>
      (await ownLimits(reader, owner)) !== undefined,
    /** The limits that are not named stay as they are. */
    setLimits: async (tx: Transaction, owner: Owner, limits: Partial<Limits>): Promise<void> =>
      tx.set(keyOf(owner), toRow({ ...(await ownLimits(tx, owner)), ...limits }, owner)),
    resetLimits: (tx: Transaction, owner: Owner): void => tx.set(keyOf(owner), undefined),
    /** Throws the schema's error if adding `amounts` would raise a counter above its limit. */
    async checkQuota(reader: Reader, projectId: string, amounts: Amounts): Promise<void> {
      const raised = Object.entries(amounts).filter(([, amount]) => amount > 0);
      if (raised.length === 0) return;
      const [limits, ...usage] = await Promise.all([
        limitsOf(reader, projectId),
        ...raised.map(([counter]) => usageOf(reader, projectId, counter)),
      ]);
      for (const [index, [counter, amount]] of raised.entries()) {
        const [limit, used] = [limits[counter] ?? -1, usage[index] ?? 0];
        if (limit >= 0 && used + amount > limit) throw overQuota(counter, limit, amount, used);
      }
    },
  };
};
