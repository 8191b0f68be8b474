/** What each project has written to its replicated disks and their snapshots, before replication. */
import type { Timers } from '../runtime/ports.ts';
import { paced } from '../table/rows/paced.ts';
import type { Inventory } from './pack/inventory.ts';
import { type Records, shards } from './record.ts';

/** An estimate. Clones count the data that they share, and nobody counts the images that disks start from. */
export const storedBytesByProject = async (
  timers: Timers,
  records: Records,
  inventory: Inventory,
  signal: AbortSignal,
): Promise<Map<string, number>> => {
  const sums = new Map<string, number>();
  for (const shard of shards)
    for await (const disk of paced(timers, records.list(shard), signal)) {
      signal.throwIfAborted();
      const bytes = await inventory.estimateBytes(disk);
      sums.set(disk.projectId, (sums.get(disk.projectId) ?? 0) + bytes);
    }
  return sums;
};
