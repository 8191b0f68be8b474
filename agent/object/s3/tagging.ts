/** Reading and changing the tags of an object's version, and of a bucket. */
import type { ApiAnswer } from '../../http/port.ts';
import type { Metadata } from '../metadata.ts';
import { record, type S3Ask, type S3Context } from './ask.ts';
import { xmlAnswer } from './bucket.ts';
import { changeSettings, openBucket } from './bucket-access.ts';
import { stating } from './caller.ts';
import { changeObject } from './change-object.ts';
import { versionHeader } from './facts.ts';
import { openRow } from './open-object.ts';
import { s3Error } from './s3-error.ts';
import { parseTagging, taggingHeader, taggingText } from './tags.ts';
import { readXml } from './xml-reader.ts';

export const getObjectTagging = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const { bucket, row } = await openRow(context, ask);
  return xmlAnswer(taggingText(row.tags ?? {}), versionHeader(bucket.row, row));
};

const setTags = async (context: S3Context, ask: S3Ask, tags: Metadata): Promise<Record<string, string>> => {
  const bucket = await openBucket(context, stating(ask, taggingHeader(tags)));
  const row = await changeObject(ask, bucket, (place, meant) =>
    context.objects.amend(place, meant, () => ({ tags })),
  );
  record(context, ask, 'object.update', { tags: Object.keys(tags).length });
  return versionHeader(bucket.row, row);
};

export const putObjectTagging = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => ({
  headers: await setTags(context, ask, parseTagging(await readXml(ask, 'Tagging'), 'object')),
});

export const deleteObjectTagging = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => ({
  status: 204,
  headers: await setTags(context, ask, {}),
});

export const getBucketTagging = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> => {
  const { row } = await openBucket(context, ask);
  if (!row.bucket?.tags) throw s3Error('NoSuchTagSet');
  return xmlAnswer(taggingText(row.bucket.tags));
};

const setBucketTags = async (
  context: S3Context,
  ask: S3Ask,
  tags: Metadata | undefined,
): Promise<ApiAnswer> => {
  const bucket = await openBucket(context, ask);
  await changeSettings(context, bucket, () => ({ tags }));
  record(context, ask, 'container.update');
  return { status: 204 };
};

export const putBucketTagging = async (context: S3Context, ask: S3Ask): Promise<ApiAnswer> =>
  setBucketTags(context, ask, parseTagging(await readXml(ask, 'Tagging'), 'bucket'));

export const deleteBucketTagging = (context: S3Context, ask: S3Ask): Promise<ApiAnswer> =>
  setBucketTags(context, ask, undefined);
