/**
 * The one restore. See docs/design/backup-restores.md.
 *
 *   source --> selection --> destination        records, then servers, volumes and buckets
 *
 * The destination has the rule for ids. An empty cluster keeps them (`flow/repair-records.ts`). A running one gives new
 * ids, because the originals may exist (`flow/copy-records.ts`).
 */
import { ShoalError } from '../../../proto/error.ts';
import type { RestoreKind } from '../../../proto/rest/cluster/backup-restore.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { RecordKind } from '../../flow/record-kind.ts';
import type { RestoreDraft } from '../../flow/restore-draft.ts';
import { networkKinds } from '../../network/model/collections.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { OnDamage } from '../archive/port.ts';
import { recordKinds } from '../records/saved-tables.ts';
import { everything, ofProject, selectRows } from '../records/select-rows.ts';
import type { Subject } from './source/find-backup.ts';
import { recordsOf } from './source/saved-project.ts';
import { type Entry, findEntry, type Source } from './source/source.ts';
import { TargetError } from './source/target-error.ts';

export type Selection =
  { readonly kind: 'cloud' } | { readonly kind: RestoreKind; readonly subject: Subject };

/** What a destination may see of the source: the selection's project, or the whole cloud. */
export interface Selected {
  /** Also those that the selected ones may refer to. */
  readonly entries: readonly Entry[];
  /** Of the records that the selection needs. */
  readonly kinds: readonly RecordKind[];
  /** Reads those records into memory, and every project's rows of `wholeTables`. */
  readRecords(wholeTables?: readonly string[]): Promise<RestoreDraft>;
}

export interface Destination<Result> {
  /** With it, the restore goes on if the list of contents is damaged. */
  readonly onDamage?: OnDamage;
  /** Restores the records. */
  begin(selected: Selected): Promise<Receiver<Result>>;
}

export interface Receiver<Result> {
  /** Servers or volumes that it takes side by side. */
  readonly disksAtOnce: number;
  /** An error ends the restore. */
  take(entry: Entry): Promise<unknown>;
  end(): Promise<Result>;
}

const selectedEntries = (entries: readonly Entry[], selection: Selection): readonly Entry[] => {
  if (selection.kind === 'cloud' || selection.kind === 'project') return entries;
  const { kind, subject } = selection;
  const entry = findEntry(entries, kind, subject.id);
  if (!entry) throw new TargetError(new ShoalError('DAMAGED', `The backup lacks ${kind} ${subject.id}`));
  return [entry];
};

export const runRestore = async <Result>(
  runtime: Runtime,
  source: Source,
  selection: Selection,
  destination: Destination<Result>,
): Promise<Result> => {
  const projectId = selection.kind === 'cloud' ? undefined : selection.subject.projectId;
  const entries = await source.entries(projectId, destination.onDamage);
  const {
    server = [],
    volume = [],
    snapshot = [],
    bucket = [],
  } = Object.groupBy(selectedEntries(entries, selection), ({ kind }) => kind);
  // A single server needs only what its ports refer to.
  const kinds = selection.kind === 'server' ? networkKinds : recordKinds;
  const readRecords = (wholeTables?: readonly string[]): Promise<RestoreDraft> =>
    selectRows(
      runtime,
      recordsOf(entries),
      projectId === undefined ? everything(source.manifest) : ofProject(projectId, kinds, wholeTables),
    );
  const { disksAtOnce, take, end } = await destination.begin({ entries, kinds, readRecords });
  // A server may bring its volumes with it.
  await mapLimit(server, disksAtOnce, take);
  await mapLimit([...volume, ...snapshot], disksAtOnce, take);
  for (const entry of bucket) await take(entry);
  return end();
};
