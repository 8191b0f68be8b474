/**
 * What a promotion from a kept backup would lose or leave off. It drafts the records as the promotion does, and writes nothing.
 * `status`, `standby test`, the refusal of `promote` and the promotion's report all show this.
 */
import { asShoalError } from '../../../proto/error.ts';
import type { RestoreNote } from '../../../proto/restore.ts';
import type { Compute } from '../../compute/port.ts';
import type { RestoreDraft } from '../../flow/restore-draft.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { ancestorsOf } from '../archive/lineage.ts';
import type { Archive } from '../archive/port.ts';
import { branchesFrom, lineOf } from '../archive/successor.ts';
import type { Target } from '../port.ts';
import { bucketListTable, settingsTable } from '../records/export-rows.ts';
import { leftOutTable, noteLeftOut } from '../records/left-out.ts';
import type { RowExport, SavedRow } from '../records/port.ts';
import { everything, selectRows } from '../records/select-rows.ts';
import { planRecords } from '../restore/empty/destination.ts';
import { restoreSettings, restoreTargets } from '../restore/empty/restore-settings.ts';
import { surveyEntries } from '../restore/empty/survey.ts';
import { openSource } from '../restore/source/archive-source.ts';
import { bucketKey } from '../restore/source/saved-bucket.ts';
import { recordsOf } from '../restore/source/saved-project.ts';
import { skipDamage } from '../restore/source/source.ts';
import { directly } from '../restore/source/target-error.ts';
import { targetTable } from '../targets.ts';
import { isResource } from './shrinkage.ts';
import { applySiteRows, ownRecords, siteRowsOf } from './site-rows.ts';
import type { KeptBackup, StandbyState } from './state.ts';

export interface PlanParts extends Pick<Compute, 'forecastRestore'> {
  readonly runtime: Runtime;
  /** Of the kept backups. */
  readonly archive: Archive;
  readonly rows: RowExport;
}

export interface Plan {
  /** Those that need the running services, so that the import cannot make them again. */
  readonly forecast: readonly RestoreNote[];
  /** These first, and what the backup lacks. */
  readonly notes: readonly RestoreNote[];
  /** That would stay off. */
  readonly leftOff: readonly { readonly name: string; readonly projectId: string }[];
}

const draftOf = async (
  { runtime, archive, rows }: PlanParts,
  state: StandbyState,
  { clusterId, id }: KeptBackup,
  signal: AbortSignal,
): Promise<RestoreDraft> => {
  const manifest = await archive.backup(clusterId, id);
  const entries = await openSource(archive, manifest, directly, signal).entries(undefined, skipDamage);
  // A bucket that has arrived is whole, and may have too many rows to read now.
  const buckets = new Set(entries.filter(({ kind }) => kind === 'bucket').map(bucketKey));
  const survey = await surveyEntries(
    id,
    entries.filter(({ kind }) => kind !== 'bucket'),
    [],
    true,
  );
  const draft = await selectRows(runtime, recordsOf(entries), everything(manifest));
  draft.notes.push(...survey.notes);
  const siteRows = await siteRowsOf(rows, state, signal);
  await planRecords(
    draft,
    manifest,
    { ...survey, hasBucket: (projectId, name) => buckets.has(bucketKey({ projectId, id: name })) },
    { keepsStopped: false, adapt: (records) => applySiteRows(records, siteRows) },
  );
  return draft;
};

/** The settings and the backup targets that would be left off. */
const withheldIn = (
  draft: RestoreDraft,
  { access }: StandbyState,
  { targetId }: KeptBackup,
): RestoreNote[] => {
  const targets = (): Target[] => draft.list<Target>(targetTable).map(({ row }) => row);
  const active = new Set(targets().flatMap(({ name, isPaused }) => (isPaused ? [] : name)));
  restoreSettings(draft, {});
  restoreTargets(draft, access, { targetId, leavesNotice: true });
  for (const { name, resumesAfterNotice } of targets()) if (resumesAfterNotice) active.delete(name);
  return draft.notes.splice(0).filter(({ type, id }) => type === 'setting' || active.has(id));
};

/** What a site that has run the cloud still has, and the backup lacks. Its buckets and forks are in `clear-site.ts`. */
const noteOwnLosses = async (
  { rows }: PlanParts,
  draft: RestoreDraft,
  signal: AbortSignal,
): Promise<void> => {
  const comesBack = (saved: SavedRow): boolean => {
    const row = draft.get(saved.table, saved.partitionKey, saved.sortKey);
    return row !== undefined && isResource({ ...saved, row });
  };
  for await (const saved of ownRecords(rows, signal)) {
    const { table, partitionKey, sortKey: id, row } = saved;
    if (table === leftOutTable && partitionKey.endsWith('points')) draft.set(table, partitionKey, id, row);
    else if (table !== bucketListTable && isResource(saved) && !comesBack(saved))
      draft.leaveOut(
        table.replace(/.*\./, ''),
        { id, name: (row as { name: string | null }).name },
        'Only this site has it, and the promotion deletes it.',
      );
  }
  noteLeftOut(draft, " They are this site's, and the promotion deletes them.");
};

/** Of the first of the state's backups. What it cannot find out becomes a note, because it must not hold up a promotion. */
export const planPromotion = async (
  parts: PlanParts,
  state: StandbyState,
  signal: AbortSignal,
): Promise<Plan> => {
  const [backup] = state.backups;
  if (!backup) return { forecast: [], notes: [], leftOff: [] };
  try {
    const draft = await draftOf(parts, state, backup, signal);
    // A server is repaired by ending its task, or by taking a volume from it.
    const lacks = draft.notes
      .splice(0)
      .filter(({ kind, type }) => kind !== 'changed' && (kind !== 'repaired' || type === 'server'));
    // The backup's settings replace this site's.
    const cpuModel = draft.list<string>(settingsTable).find(({ sortKey }) => sortKey === 'cpuModel')?.row;
    const withheld = withheldIn(draft, state, backup);
    await parts.forecastRestore(draft, cpuModel);
    // Its notice names its own past alone.
    const later = state.newestId ? state.backups.find(({ id }) => id === state.newestId) : undefined;
    const ancestors = ancestorsOf({ ...backup, backupId: backup.id, backupAtMs: backup.startedAtMs });
    if (later && !branchesFrom({ ancestors }, lineOf(later)))
      draft.note(
        'unavailable',
        'site',
        { id: later.clusterId },
        'It got the cloud after this backup, and may not stop. Keep its servers off.',
      );
    const offIds = new Set(draft.notes.flatMap(({ type, id }) => (type === 'server' ? id : [])));
    const servers = draft.list<{ id: string; name: string; projectId: string }>('server');
    if (state.isFormerSite) await noteOwnLosses(parts, draft, signal);
    return {
      forecast: draft.notes,
      notes: [...draft.notes, ...lacks, ...withheld],
      leftOff: servers.flatMap(({ row }) => (offIds.has(row.id) ? row : [])),
    };
  } catch (error) {
    signal.throwIfAborted();
    const text = `It is not known what it lacks, or whether its servers fit. ${asShoalError(error).message}`;
    const notes = [{ kind: 'unavailable', type: 'backup', id: backup.id, name: null, text } as const];
    return { forecast: notes, notes, leftOff: [] };
  }
};
