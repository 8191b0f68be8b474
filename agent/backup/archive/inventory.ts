/** Which data objects a cluster's folder has, from one listing and in bounded memory. No data is read. */
import { archivedFault } from '../target/port.ts';
import { sizesKeptMax } from './limits.ts';
import { folderOf, isObjectName, lastSegment } from './names.ts';
import { type ObjectFilter, objectFilter } from './object-filter.ts';
import type { Place } from './port.ts';
import { type SealedStore, sealedBytes } from './sealed-store.ts';

/** Undefined if the place is there. In a very large archive it may overlook a fault, and a listing may omit an object. */
export type FaultAt = (place: Place) => 'is missing' | 'is truncated' | typeof archivedFault | undefined;

export const takeInventory = async (
  store: SealedStore,
  clusterId: string,
  signal: AbortSignal,
): Promise<FaultAt> => {
  const sizes = new Map<string, number>();
  let archived: ObjectFilter | undefined;
  let others: ObjectFilter | undefined;
  for await (const { name, bytes, isArchived } of store.list(folderOf(clusterId, 'data'), signal)) {
    // A copy, because a slice would keep the whole page of the listing alive.
    const object = Buffer.from(lastSegment(name)).toString();
    if (!isObjectName(object)) continue;
    if (isArchived) {
      archived ??= objectFilter();
      archived.add(object);
    } else if (sizes.size < sizesKeptMax) sizes.set(object, bytes);
    else {
      others ??= objectFilter();
      others.add(object);
    }
  }
  return ({ object, offset, bytes }) => {
    const size = sizes.get(object);
    if (size !== undefined) return size < sealedBytes(offset + bytes) ? 'is truncated' : undefined;
    if (others?.has(object)) return undefined;
    return archived?.has(object) ? archivedFault : 'is missing';
  };
};
