/**
 * An old register is sealed before it is copied. Otherwise a change that began before the freeze could delete it during
 * the copy, and readers would see the record vanish and come back.
 */
import { hasCode } from '../../../proto/error.ts';
import type { Registers } from '../port.ts';

interface Sealed {
  readonly sealedForMove: unknown;
}

export const isSealed = (row: unknown): row is Sealed =>
  typeof row === 'object' && row !== null && 'sealedForMove' in row;

/** Returns the row. One that has no room for the seal moves without it. */
export const seal = async <Row>(
  old: Registers<unknown>,
  key: string,
  sortKey: string,
): Promise<Row | undefined> => {
  const found = await old
    .change(key, sortKey, (row) => (row === undefined || isSealed(row) ? row : { sealedForMove: row }))
    .catch((error: unknown) => (hasCode(error, 'TOO_LARGE') ? old.get(key, sortKey) : Promise.reject(error)));
  return (isSealed(found) ? found.sealedForMove : found) as Row | undefined;
};
