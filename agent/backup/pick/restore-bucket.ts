/** One bucket. Its rows are written where nobody sees them, and it appears when all are there. */
import type { Outcome } from '../../flow/restoring.ts';
import { copyObjects, measureBucket } from '../../object/restore/copy-objects.ts';
import { checkBucketFits, planBucket, publishBucket } from '../../object/restore/publish-bucket.ts';
import { dataKeyOf } from '../../peer/keys/portable-keys.ts';
import type { SavedRow } from '../records/port.ts';
import { describeResource } from '../run/units.ts';
import type { Work } from './parts.ts';
import type { Entry } from './source.ts';

/** No id holds a slash, so this names no other resource. */
export const bucketKey = ({ projectId, id }: Pick<Entry, 'projectId' | 'id'>): string => `${projectId}/${id}`;

export const restoreBucket = (work: Work, entry: Entry, as: string | null): Promise<Outcome> =>
  work.build(
    'bucket',
    { id: bucketKey(entry), name: entry.name },
    as ?? entry.name,
    async ({ id, notes, making }) => {
      const { parts, source, projectId, signal } = work;
      const rows = (): AsyncIterable<SavedRow> => source.read<SavedRow>(entry.data);
      const saved = await measureBucket(rows());
      const from = { project: entry.projectId, container: entry.name };
      const to = { project: projectId, container: as ?? entry.name, id };
      const plan = planBucket(parts.objects, saved, { from, to, isHome: work.isHome }, notes);
      await checkBucketFits(parts.objects, plan);
      const what = describeResource({ ...entry, kind: 'bucket' });
      if (source.manifest.warnings.some((text) => text.includes(what)))
        notes.push('The backup could not read all of this bucket, so objects may be missing or older.');
      work.progress(`copying bucket ${entry.name}`, saved.bytes);
      await making({ kind: 'bucket', id });
      const readChunk = source.chunkReader(entry.chunks);
      const dataKeys = dataKeyOf(source.manifest.keys);
      notes.push(
        ...(await copyObjects(parts, plan, rows(), { readChunk, dataKeys, signal, advance: work.advance })),
      );
      await work.save();
      signal.throwIfAborted();
      notes.push(...(await publishBucket(parts.objects, plan)));
    },
  );
