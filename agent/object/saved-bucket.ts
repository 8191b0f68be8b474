/** The rows of one bucket, as a backup holds them. Unfinished multipart uploads are left out. */
import type { Uuid } from '../../proto/ids.ts';
import type { Content } from '../chunk/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { partsOf } from './multipart/long-parts.ts';
import type { ObjectRow } from './object-row.ts';
import { lifecycleGroup, partKey, type Records } from './records.ts';

const pageRows = 200;

export interface BucketRow {
  readonly table: string;
  readonly partitionKey: string;
  readonly sortKey: string;
  readonly row: unknown;
  readonly content?: Content;
  /** The cluster has lost a part of this object. */
  readonly isLost?: true;
}

/** An object's row, after the rows of its parts if it lists none itself. Undefined if a part is gone. */
const withParts = async (
  { parts }: Records,
  own: BucketRow & { row: ObjectRow },
): Promise<BucketRow[] | undefined> => {
  const { long } = own.row;
  const rows: BucketRow[] = [];
  if (long)
    for (const { number, upload } of partsOf({ long }) ?? []) {
      const sortKey = partKey(number, upload);
      const row = await parts.get(long.upload, sortKey);
      if (!row) return undefined;
      rows.push({ table: 'object-part', partitionKey: long.upload, sortKey, row, content: row.content });
    }
  return [...rows, { ...own, content: own.row.content }];
};

async function* objectRows(
  records: Records,
  table: 'object' | 'object/version',
  id: Uuid,
): AsyncGenerator<BucketRow, void> {
  const objects = table === 'object' ? records.objects : records.versions;
  for await (const { sortKey, row: first } of walkRows(objects, id, { limit: pageRows }))
    for (let row: ObjectRow | undefined = first; row;) {
      const rows = await withParts(records, { table, partitionKey: id, sortKey, row });
      if (rows) {
        yield* rows;
        break;
      }
      const now: ObjectRow | undefined = await objects.get(id, sortKey);
      // With the same upload the part is lost, not replaced.
      if (now?.upload === row.upload) {
        yield { table, partitionKey: id, sortKey, row, isLost: true };
        break;
      }
      row = now;
    }
}

/** The container comes first. Versions come before objects, so the current object is never older than they are. */
export async function* bucketRows(
  records: Records,
  project: string,
  name: string,
): AsyncGenerator<BucketRow, void> {
  const container = await records.containers.get(project, name);
  if (!container) return;
  const { id } = container;
  yield { table: 'object-container', partitionKey: project, sortKey: name, row: container };
  const claimed = await records.bucketNames.get(name, '');
  if (claimed?.id === id) yield { table: 'object-bucket', partitionKey: name, sortKey: '', row: claimed };
  const lifecycle = await records.lifecycles.get(lifecycleGroup, id);
  if (lifecycle) {
    const { doneAtMs: _, ...rules } = lifecycle;
    yield {
      table: 'object-lifecycle',
      partitionKey: lifecycleGroup,
      sortKey: id,
      row: { ...rules, sweptAtMs: 0 },
    };
  }
  yield* objectRows(records, 'object/version', id);
  yield* objectRows(records, 'object', id);
  for (const [table, rows] of [
    ['object-post', records.posts],
    ['object-lock', records.locks],
  ] as const)
    for await (const entry of walkRows<unknown>(rows, id, { limit: pageRows }))
      yield { table, partitionKey: id, ...entry };
}
