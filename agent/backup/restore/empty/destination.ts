/** An empty cluster whose services do not run yet. It keeps all ids and takes the rows directly. The data stays where it is. */

import type { RestoreNote, RestoreReport } from '../../../../proto/restore.ts';
import type { RestoreDraft } from '../../../flow/restore-draft.ts';
import { imageTable } from '../../../image/records.ts';
import { shards } from '../../../table/transaction/keys.ts';
import type { Manifest, StoredChunk, TargetAccess } from '../../archive/port.ts';
import type { Destination, Receiver, Selected } from '../engine.ts';
import { damageNotes } from '../source/damage-notes.ts';
import { damageNote, lossTexts } from '../source/losses.ts';
import { type Entry, findEntry } from '../source/source.ts';
import { addPending, retainer } from './adopt-chunks.ts';
import { each, entriesAtOnce, type ImportParts } from './parts.ts';
import { type Captured, planRestore, type RestorePlan } from './plan-restore.ts';
import { type RestoredSettings, restoreSettings, restoreTargets } from './restore-settings.ts';
import { surveyEntries } from './survey.ts';
import { writeBucket, writeRow, writeStreamed } from './write-rows.ts';

export interface ImportOptions {
  readonly access: TargetAccess;
  readonly keepsStopped: boolean;
  /** For the promotion of a standby. */
  readonly leavesNotice?: boolean;
  /** Settings that must not apply to this cluster, with the reasons. */
  readonly withhold: Readonly<Record<string, string>>;
  /** Changes the records before they are repaired. */
  adapt?(draft: RestoreDraft): Promise<void>;
}

interface Imported {
  readonly report: RestoreReport;
  readonly settings: RestoredSettings;
}

/** What becomes of the records. It writes only to the draft, so a standby can also ask beforehand. */
export const planRecords = async (
  draft: RestoreDraft,
  { id, warnings }: Pick<Manifest, 'id' | 'warnings'>,
  captured: Captured,
  { adapt, keepsStopped }: Pick<ImportOptions, 'adapt' | 'keepsStopped'>,
): Promise<RestorePlan> => {
  for (const text of warnings) draft.note('missing', 'backup', { id }, text);
  await adapt?.(draft);
  return planRestore(draft, captured, keepsStopped);
};

async function* chunksOf(entries: readonly Entry[]): AsyncGenerator<StoredChunk, void> {
  for (const entry of entries) yield* entry.chunks();
}

export const emptyCluster = (work: ImportParts, options: ImportOptions): Destination<Imported> => {
  const { access, leavesNotice, withhold } = options;
  const { source, pending, say } = work;
  const { id: backupId, clusterId, clusterName, startedAtMs: backupAtMs } = source.manifest;
  const contentsNotes: RestoreNote[] = [];

  const begin = async ({ entries, readRecords }: Selected): Promise<Receiver<Imported>> => {
    say('Checking that the target has all of the data');
    const survey = await surveyEntries(backupId, entries, contentsNotes, source.hasChunks);
    if (!source.hasChunks) await addPending(work, entries);
    const tallies = await Promise.all(shards.map(pending.rows.tally));
    const totalBytes = tallies.reduce((sum, { weight }) => sum + weight, 0);

    say('Restoring the records');
    const draft = await readRecords();
    const plan = await planRecords(draft, source.manifest, survey, options);
    const settings = restoreSettings(draft, withhold);
    restoreTargets(draft, access, { targetId: source.manifest.targetId, leavesNotice });
    const startsServers = plan.servers.some(({ wanted }) => wanted === 'running');
    await pending.changeSource(() => ({
      clusterId,
      backupId,
      backupAtMs,
      access: source.hasChunks ? null : access,
      totalBytes,
      startsServers,
    }));
    for (const table of draft.tableNames())
      await each(draft.list(table), (entry) => writeRow(work, { table, ...entry }));
    for (const { content, user, claim } of plan.imageContents) await retainer(work)(content, user, claim);
    await writeStreamed(work, survey.records, new Set(plan.servers.map(({ id }) => id)));

    say('Restoring disks and buckets');
    const disksByOwner = Map.groupBy(plan.disks, ({ ownerId }) => ownerId);
    return {
      disksAtOnce: entriesAtOnce,
      async take(entry) {
        if (entry.kind === 'bucket') return writeBucket(work, entry, survey, draft);
        for (const { id, current, snapshots, otherOwnerIds = [] } of disksByOwner.get(entry.id) ?? [])
          await work.disks.adopt(id, {
            current,
            snapshots,
            chunks: chunksOf([
              entry,
              ...otherOwnerIds.flatMap((other) => findEntry(entries, 'snapshot', other) ?? []),
            ]),
            isLent: source.hasChunks,
          });
      },
      async end() {
        // The services take what cannot be read for something that was never saved.
        const unread = new Set(survey.notes.map(({ type, id }) => (type === 'backup' ? '' : id)));
        const notes = [
          ...survey.notes,
          ...(await Array.fromAsync(damageNotes(entries, await pending.damagedIds()))),
          ...draft.notes.filter(({ kind, id }) => kind !== 'missing' || !unread.has(id)),
        ];
        const counts = {
          servers: plan.servers.length,
          volumes: plan.volumeCount,
          images: draft.list(imageTable).length,
          buckets: survey.buckets.size,
          objects: survey.buckets.values().reduce((sum, { count }) => sum + count, 0),
        };
        const backupAt = new Date(backupAtMs).toISOString();
        return {
          report: { backupId, clusterId, clusterName, backupAt, counts, dataBytes: totalBytes, notes },
          settings,
        };
      },
    };
  };

  return {
    begin,
    onDamage: ({ message }) =>
      contentsNotes.push(damageNote('backup', backupId, null, lossTexts.contents(message))),
  };
};
