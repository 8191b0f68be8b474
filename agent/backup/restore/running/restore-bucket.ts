/**
 * One bucket, after the containers that it refers to. Its rows are written where nobody sees them, and it appears when all
 * that are intact are there. Only the parts of its own project are read, whatever its objects name.
 */
import { isMissingNote } from '../../../../proto/copy-result.ts';
import type { Outcome } from '../../../flow/restoring.ts';
import { lostContainer, type Reference } from '../../../object/references.ts';
import { checkReferences } from '../../../object/restore/check-references.ts';
import { copyObjects, savedReader } from '../../../object/restore/copy-objects.ts';
import { checkBucketFits, planBucket, publishBucket } from '../../../object/restore/publish-bucket.ts';
import { dataKeyOf } from '../../../peer/keys/portable-keys.ts';
import { gapNotes, lossTexts } from '../source/losses.ts';
import { bucketKey } from '../source/saved-bucket.ts';
import { type Entry, findEntry } from '../source/source.ts';
import { type LostObjects, openLostObjects } from './lost-objects.ts';
import type { Work } from './parts.ts';
import { ownCopyKey } from './records.ts';
import { itemIdOf, placeReferred, type Referred, surveyBucket } from './referred-bucket.ts';

/** What has become of a container. */
interface Destination {
  readonly name: string;
  /** Its incarnation. Undefined while it waits for the containers that it refers to, and null if there is none. */
  id?: string | null;
  /** Absent if the backup lacks it. */
  readonly lost?: LostObjects;
}

/** By their names in the backup. */
type Destinations = Map<string, Destination>;

const isBroken = async (
  { parts }: Work,
  { id, lost }: Destination,
  { kind, object }: Reference,
): Promise<boolean> => {
  const { objects } = parts.objects.records;
  // A link may have led nowhere before.
  if (id === undefined || (kind === 'link' && !lost)) return false;
  if (id === null) return true;
  if (kind === 'dynamic')
    return (
      lost?.mayHave(object, true) ??
      (await objects.range(id, { prefix: object, limit: 1 })).entries.length === 0
    );
  if (kind === 'link' && !lost?.mayHave(object, false)) return false;
  return !(await objects.get(id, object));
};

const addReferred = async (
  work: Work,
  all: Destinations,
  oldName: string,
  referred: Referred,
): Promise<void> => {
  const idOf = async (name: string): Promise<string | null> =>
    (await work.parts.objects.containers.find(work.projectId, name))?.id ?? null;
  const entry = findEntry(work.entries, 'bucket', oldName);
  if (!entry)
    return void all.set(
      oldName,
      work.isHome ? { name: oldName, id: await idOf(oldName) } : { name: lostContainer, id: null },
    );
  const { name, exists } = await placeReferred(work, entry, referred);
  if (exists) all.set(oldName, { name, id: await idOf(name), lost: await openLostObjects(work, name) });
  else await restoreAs(work, all, entry, name, itemIdOf(entry, name));
};

const restoreAs = async (
  work: Work,
  all: Destinations,
  entry: Entry,
  name: string,
  itemId: string,
): Promise<Outcome> => {
  const { parts, source, restore, projectId, signal, advance } = work;
  const lost = await openLostObjects(work, name);
  const own: Destination = { name, lost };
  all.set(entry.name, own);
  const data = { readChunk: entry.chunkReader(), dataKeys: dataKeyOf(source.manifest.keys) };
  const reading = surveyBucket(entry, savedReader(parts.runtime, data));
  // Its failure is that of the item below.
  for (const [other, referred] of (await reading.catch(() => undefined))?.referred ?? [])
    if (!all.has(other)) await addReferred(work, all, other, referred);

  const outcome = await work.build(
    'bucket',
    { id: itemId, name: entry.name },
    name,
    async ({ id, notes, making }) => {
      const saved = await reading;
      own.id = id;
      const from = { project: entry.projectId, container: entry.name };
      const to = { project: projectId, container: name, id };
      const rename = (other: string): string => all.get(other)?.name ?? other;
      const plan = planBucket(parts.objects, saved, { from, to, rename, isHome: work.isHome }, notes);
      await checkBucketFits(parts.objects, plan);
      notes.push(...gapNotes(source, entry));
      if (itemId !== bucketKey(entry))
        notes.push(`It is named ${JSON.stringify(name)}, and the restored objects refer to that name.`);
      for (const other of [...saved.referred.keys()].filter((each) => !all.get(each)?.lost).slice(0, 10))
        notes.push(`It refers to the container ${JSON.stringify(other)}, which is not in the backup.`);
      work.progress(`copying bucket ${entry.name}`, saved.bytes);
      await making({ kind: 'bucket', id });

      if (saved.damage) await lost.add('', lossTexts.rows);
      const onLost = (object: string, versionId?: string): Promise<void> =>
        lost.add(object, lossTexts.dataLeftOut, versionId);
      notes.push(...(await copyObjects(parts, plan, saved.rows(), { ...data, signal, advance, onLost })));
      const byName = new Map(all.values().map((each) => [each.name, each]));
      const check = (reference: Reference): Promise<boolean> =>
        isBroken(work, byName.get(reference.container) ?? { name: reference.container }, reference);
      if (saved.referred.size > 0)
        for await (const object of checkReferences(parts.objects, plan, check, signal))
          await lost.add(object, lossTexts.segmentsLeftOut);
      if (!lost.isEmpty() || notes.some(isMissingNote))
        await parts.records.copies.change(projectId, ownCopyKey(restore, itemId), (copy) =>
          copy?.id === id ? { ...copy, isPartial: true } : copy,
        );
      await work.save();
      signal.throwIfAborted();
      notes.push(...(await publishBucket(parts.objects, plan)));
    },
  );
  own.id = outcome.newId;
  return outcome;
};

export const restoreBucket = (work: Work, entry: Entry, as: string | null): Promise<Outcome> =>
  restoreAs(work, new Map(), entry, as ?? entry.name, bucketKey(entry));
