/** What a project's records name, and the source has no data of. */
import { missingNote } from '../../../../proto/copy-result.ts';
import { type Server, serverKind } from '../../../compute/port.ts';
import type { RestoreDraft } from '../../../flow/restore-draft.ts';
import { exists, omitted, type Saved } from '../../../flow/restoring.ts';
import { snapshots, volumes } from '../../../volume/model/collections.ts';
import type { VolumeRecord } from '../../../volume/records.ts';
import { bucketListTable } from '../../records/export-rows.ts';
import { findGap, parseGap } from '../source/gaps.ts';
import { bucketKey } from '../source/saved-bucket.ts';
import { findEntry } from '../source/source.ts';
import { unlessOwned } from './existing.ts';
import type { Work } from './parts.ts';

export const listAbsentDisks = async (work: Work, draft: RestoreDraft): Promise<void> => {
  const omit = async (kind: 'server' | 'volume', saved: Saved, hadData: boolean): Promise<void> => {
    if (findEntry(work.entries, kind, saved.id)) return;
    // A fork from restore points has today's records.
    const isLost =
      !work.restore.source && (hadData || findGap(work.source.manifest, kind, saved.id, undefined));
    const why = isLost ? missingNote('The backup has no data of it.') : 'It had no data at that time.';
    await unlessOwned(work, kind, saved, () => work.item(kind, saved, async () => omitted(why)));
  };
  for (const { row } of draft.list<Server>(serverKind.table))
    await omit('server', row, row.launchedAtMs !== null && row.wanted !== 'deleted');
  for (const { row } of draft.list<VolumeRecord>(volumes.table))
    await omit('volume', row, Boolean(row.diskId) && row.state !== 'deleting');
};

/** One that belongs to a volume is listed with that. */
export const listAbsentSnapshots = async (work: Work, draft: RestoreDraft): Promise<void> => {
  const why = missingNote('The backup has no data of it.');
  for (const { row } of draft.list<Saved>(snapshots.table))
    if (findGap(work.source.manifest, 'snapshot', row.id, undefined))
      await unlessOwned(work, 'snapshot', row, () => work.item('snapshot', row, async () => omitted(why)));
};

export const listAbsentBuckets = async (work: Work, draft: RestoreDraft): Promise<void> => {
  for (const { partitionKey: projectId, sortKey: name } of draft.list(bucketListTable)) {
    const found = await work.parts.objects.containers.find(work.projectId, name);
    const why = findGap(work.source.manifest, 'bucket', name, projectId)
      ? missingNote('The backup could not read it.')
      : 'It is not among the buckets that are backed up.';
    await work.item('bucket', { id: bucketKey({ projectId, id: name }), name }, async () =>
      found ? exists(found.id) : omitted(why),
    );
  }
};

/** A standby's test copies no bucket and no snapshot, but it must not pass for a backup that lacks one. */
export const listUncopiedGaps = async (work: Work): Promise<void> => {
  const why = missingNote('The backup could not take all of it.');
  for (const gap of work.source.manifest.warnings.flatMap((text) => parseGap(text) ?? []))
    if (gap.projectId === work.restore.subject.projectId && ['bucket', 'snapshot'].includes(gap.kind))
      await work.item(gap.kind, gap, async () => omitted(why));
};
