/** Takes the rows of one table from its old place to the wide one. Any host may repeat any step at any time. */
import { LRUCache } from 'lru-cache';
import type { Entry, Registers } from '../port.ts';
import type { CopyRow } from './copy-row.ts';

/** Rows of one group that are in flight at once. */
const pageRows = 32;
/** A group that is forgotten costs one more listing of its tombstones. */
const emptiedGroupsMax = 4_096;

export interface RowSteps<Row> {
  readonly old: Pick<Registers<Row>, 'get' | 'range'>;
  readonly copy: CopyRow<Row>;
  /** The old row's last value. */
  take(partitionKey: string, sortKey: string): Promise<Row | undefined>;
  deleteOld(partitionKey: string, sortKey: string): Promise<unknown>;
}

export interface MovingTable {
  /** For an online move, after its freeze. Afterwards the wide table alone has the row. */
  moveRow(partitionKey: string, sortKey: string): Promise<void>;
  /** The same for all rows of a partition key. */
  moveGroup(partitionKey: string): Promise<void>;
  /** For a move that writers wait for. */
  copyGroup(partitionKey: string, isSwitched: () => Promise<boolean>): Promise<void>;
  deleteGroup(partitionKey: string): Promise<void>;
}

export const movingTable = <Row>(steps: RowSteps<Row>, stopping: AbortSignal): MovingTable => {
  let emptied: LRUCache<string, Promise<void>> | undefined;

  const forEachRow = async (key: string, work: (entry: Entry<Row>) => Promise<unknown>): Promise<void> => {
    let after: string | undefined;
    do {
      stopping.throwIfAborted();
      const page = await steps.old.range(key, { limit: pageRows, ...(after !== undefined && { after }) });
      await Promise.all(page.entries.map(work));
      after = page.more ? page.entries.at(-1)?.sortKey : undefined;
    } while (after !== undefined);
  };

  /** No client uses the wide row until the old one is gone, so from then on a late copier finds nothing to copy. */
  const move = async (key: string, sortKey: string): Promise<void> => {
    await steps.copy(key, sortKey, () => steps.take(key, sortKey));
    await steps.deleteOld(key, sortKey);
  };

  return {
    async moveRow(key, sortKey) {
      if ((await steps.old.get(key, sortKey)) !== undefined) await move(key, sortKey);
    },
    moveGroup(key) {
      emptied ??= new LRUCache({ max: emptiedGroupsMax });
      let moving = emptied.get(key);
      if (!moving) {
        moving = forEachRow(key, ({ sortKey }) => move(key, sortKey));
        emptied.set(key, moving);
        moving.catch(() => emptied?.delete(key));
      }
      return moving;
    },
    copyGroup: (key, isSwitched) =>
      forEachRow(key, ({ sortKey, row }) =>
        steps.copy(key, sortKey, async () => ((await isSwitched()) ? undefined : row)),
      ),
    deleteGroup: (key) => forEachRow(key, ({ sortKey }) => steps.deleteOld(key, sortKey)),
  };
};
