/** What restores say about things that a backup lacks, or that its target has lost. */

import { missingNote } from '../../../../proto/copy-result.ts';
import type { RestoreNote } from '../../../../proto/restore.ts';
import type { DisksItem, ServerItem } from '../../items.ts';
import { warningsMax } from '../../run/commit-backup.ts';
import { describeResource } from '../../run/units.ts';
import { bucketKey } from './saved-bucket.ts';
import type { Entry, Source } from './source.ts';

export const lossTexts = {
  contents: (why: string) => `Its list of contents is incomplete. ${why}.`,
  disks: (why: string) => `Its data cannot be restored. ${why}.`,
  bucket: (why: string) => `It cannot be restored. ${why}.`,
  rows: 'Some of its rows are lost, so objects, settings and locks that cannot be named may be missing. What is left is private.',
  // A destination that fetches data later keeps what is damaged, because the target may be repaired.
  dataKept: 'Some of its data is missing, altered or archived at the target. Reading that data fails.',
  segmentsUnknown: 'Some of its segments may be lost, so it cannot be read.',
  moreKept: (count: number) => `More than ${count} of its objects are damaged.`,
  // One that copies the data first leaves it out.
  dataLeftOut: 'Its data is damaged in the backup, so it is left out.',
  segmentsLeftOut: 'It cannot be read, because its segments or its target are not all restored.',
  moreLeftOut: (count: number) => `More than these ${count} objects are lost.`,
} as const;

export const versionName = (name: string, versionId: string | undefined): string =>
  versionId === undefined ? name : `${name}?versionId=${versionId}`;

export const damageNote = (type: string, id: string, name: string | null, text: string): RestoreNote => ({
  kind: 'damaged',
  type,
  id,
  name,
  text,
});

export const entryNote = (entry: Entry, text: string): RestoreNote =>
  entry.kind === 'bucket'
    ? damageNote(entry.kind, bucketKey(entry), null, text)
    : damageNote(entry.kind, entry.id, entry.name || null, text);

/** The capture and the start of its backup are timed by different hosts. */
const clockSlackMs = 2_000;

/** An unchanged item keeps its old `atMs`, but its data is as new as the backup. A missed item's data is not. */
export const dataTimeMs = ({ manifest: { startedAtMs, warnings } }: Source, item: DisksItem): number => {
  const { id } = item.kind === 'server' ? item.server.record : item.volume;
  const mayBeMissed = warnings.length >= warningsMax || warnings.some((text) => text.includes(id));
  return mayBeMissed ? item.atMs : Math.max(item.atMs, startedAtMs);
};

/** Empty if the backup has captured it itself. */
export const ageNotes = (source: Source, item: DisksItem): string[] =>
  dataTimeMs(source, item) < source.manifest.startedAtMs - clockSlackMs
    ? [`This backup could not capture it, and has it as it was at ${new Date(item.atMs).toISOString()}.`]
    : [];

/** An admin may have attached another project's, which stays with that project. */
export const isOwnVolume = ({ record, volumes }: ServerItem['server'], volumeId: string): boolean =>
  volumes.some(({ id, projectId }) => id === volumeId && projectId === record.projectId);

export const lostVolumeNote = (volumeId: string): string =>
  missingNote(`Its volume ${volumeId} is not in the backup.`);

/** Empty if the backup has all of the bucket. */
export const gapNotes = ({ manifest }: Source, entry: Entry): string[] =>
  manifest.warnings.length > warningsMax ||
  manifest.warnings.some((text) => text.includes(describeResource({ ...entry, kind: 'bucket' })))
    ? [missingNote('The backup could not read all of this bucket, so objects may be missing or older.')]
    : [];
