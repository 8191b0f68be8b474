/** What the cloud has and no backup takes. A backup names it, so that a restore and a standby's plan can say what is lost. */
import type { RestoreDraft } from '../../flow/restore-draft.ts';
import type { Seal } from '../../flow/sealed-projects.ts';
import { openRecords as openObjectRecords } from '../../object/records.ts';
import { openRecords as openPointRecords, subjectOf, tableNames, usersPoints } from '../../rewind/records.ts';
import type { DeclaredTables, Tables } from '../../table/port.ts';
import { reopened } from '../../table/reopened.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { volumes } from '../../volume/model/collections.ts';
import type { SavedRow } from './port.ts';

/** No table: the partition key is a key of `texts`, the sort key an id, and the row a name or ''. */
export const leftOutTable = 'left-out';
const pageRows = 100;

const texts: Readonly<Record<string, readonly [type: string, text: string]>> = {
  points: ['restore points of', 'No backup has them.'],
  'locked points': ['restore points of', 'No backup has them, although some are locked.'],
  fork: ['fork', 'No backup has a sealed project.'],
  uploads: ['multipart uploads in', 'They are not complete, so no backup has them.'],
};

export interface LeftOutParts {
  readonly tables: Tables & DeclaredTables;
  seals(): Promise<readonly Seal[]>;
  projectName(id: string): Promise<string | undefined>;
}

/** It has no counts, so that a backup's records change only when something comes or goes. */
export async function* leftOutRows(
  { tables, seals, projectName }: LeftOutParts,
  signal: AbortSignal,
): AsyncGenerator<SavedRow, void> {
  const rowOf = (partitionKey: string, sortKey: string, row = ''): SavedRow => ({
    table: leftOutTable,
    partitionKey,
    sortKey,
    row,
  });
  const sealed = new Map((await seals()).map((seal) => [seal.projectId, seal]));
  const [{ timelines }, { containers, multiparts }] = [
    openPointRecords(reopened(tables)),
    openObjectRecords(reopened(tables)),
  ];
  const keys = await tables.partitionKeys([tableNames.timelines, 'object-container']);
  const keysOf = (table: string): string[] => [...(keys.get(table) ?? [])].sort();

  for (const shard of keysOf(tableNames.timelines))
    for await (const { sortKey, row } of walkRows(timelines, shard, { limit: pageRows })) {
      signal.throwIfAborted();
      const [{ id, projectId }, points] = [subjectOf(sortKey), usersPoints(row)];
      const isLocked = points.some(({ lockedUntilMs }) => lockedUntilMs !== undefined);
      if (points.length > 0 && !sealed.has(projectId)) yield rowOf(isLocked ? 'locked points' : 'points', id);
    }
  for (const projectId of keysOf('object-container').filter((id) => !sealed.has(id)))
    for await (const { sortKey, row } of walkRows(containers, projectId, { limit: pageRows })) {
      signal.throwIfAborted();
      const { entries } = await multiparts.range(row.id, { limit: pageRows });
      if (entries.some((upload) => !upload.row.isAborted)) yield rowOf('uploads', `${projectId}/${sortKey}`);
    }
  for (const { projectId, purpose, isEnding } of sealed.values()) {
    const name = purpose === 'fork' && !isEnding && (await projectName(projectId));
    if (name) yield rowOf('fork', projectId, name);
  }
}

/** Takes the rows out of the draft. `remark` follows each note. */
export const noteLeftOut = (draft: RestoreDraft, remark = ''): void => {
  const rows = draft.list<string>(leftOutTable);
  draft.take(leftOutTable);
  const owners = rows.length > 0 ? ['server', volumes.table] : [];
  const names = new Map(
    owners.flatMap((table) =>
      draft.list<{ name: string | null }>(table).map(({ sortKey, row }) => [sortKey, row.name]),
    ),
  );
  for (const { partitionKey: kind, sortKey: id, row } of rows) {
    const [type, text] = texts[kind] ?? [kind, 'No backup has it.'];
    draft.leaveOut(type, { id, name: row || (names.get(id) ?? null) }, `${text}${remark}`);
  }
};
