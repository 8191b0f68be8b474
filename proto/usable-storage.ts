/** How much data the cluster holds and can hold, counting each replicated byte once. */

export interface StoringHost {
  readonly partitions: number;
  readonly capacityBytes: number;
  readonly vitals?:
    | { readonly storageUsedBytes: number; readonly storageFreeBytes: number }
    | null
    | undefined;
}

export interface UsableStorage {
  readonly usedBytes: number;
  readonly freeBytes: number;
  readonly totalBytes: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/**
 * A host stores the share of all data that its partitions make up, so the cluster is full when the first host is.
 * Three hosts, or three zones, with three replicas hold as much as the smallest of them.
 */
export const usableStorage = (hosts: readonly StoringHost[], replicas: number): UsableStorage => {
  const storing = hosts.filter(({ partitions }) => partitions > 0);
  if (storing.length === 0) return { usedBytes: 0, freeBytes: 0, totalBytes: 0 };
  const partitionCount = sum(storing.map(({ partitions }) => partitions)) / replicas;
  const totals = storing.map(({ partitions, capacityBytes, vitals }) => {
    // Other files on its disk may leave a host less than it offers.
    const room = vitals ? vitals.storageUsedBytes + vitals.storageFreeBytes : capacityBytes;
    return (Math.min(room, capacityBytes) * partitionCount) / partitions;
  });
  const reporting = storing.filter(({ vitals }) => vitals);
  const share = sum(reporting.map(({ partitions }) => partitions)) / partitionCount;
  const stored = sum(reporting.map(({ vitals }) => vitals?.storageUsedBytes ?? 0));
  const [usedBytes, totalBytes] = [share && stored / share, Math.min(...totals)];
  return { usedBytes, freeBytes: Math.max(0, totalBytes - usedBytes), totalBytes };
};
