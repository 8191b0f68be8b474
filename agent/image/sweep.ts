/** Cleans up after hosts that died: ends their leases, deletes what they wrote, and runs their imports again. */
import type { LedKeys } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { withoutLease } from './blobs.ts';
import type { Context } from './context.ts';
import { runningTask } from './import/task.ts';
import { listPageRows } from './limits.ts';
import { type ImageRow, imagePartition, imageTable, isLive, leaseNames, type Records } from './records.ts';

const withoutExpired = (row: ImageRow, nowMs: number): ImageRow =>
  leaseNames.filter((name) => row[name] && !isLive(row[name], nowMs)).reduce(withoutLease, row);

/** Does nothing except on the one host that leads the images' partition. */
export const sweepImages = async (
  { runtime, update, garbage, imports }: Context,
  { tables, records }: { readonly tables: LedKeys; readonly records: Records },
  signal: AbortSignal,
): Promise<void> => {
  for await (const _ of tables.keysLed(imageTable))
    for await (const { row: seen } of walkRows(records.images, imagePartition, { limit: listPageRows })) {
      signal.throwIfAborted();
      const nowMs = runtime.clock.wallMs();
      const hasExpired = withoutExpired(seen, nowMs) !== seen;
      const row = hasExpired ? await update(seen.id, (old) => withoutExpired(old, nowMs)) : seen;
      if (row && row.status !== 'deleted' && runningTask(row) && !row.importing) imports.run(row.id);
      await garbage.collect(row);
    }
};
