/** Changing a part of the version that a request names. */
import { hasCode } from '../../../proto/error.ts';
import { judgedObject } from '../access/judged-object.ts';
import type { ObjectRow } from '../object-row.ts';
import type { Place } from '../place.ts';
import type { Meant } from '../write/object-posts.ts';
import type { S3Ask } from './ask.ts';
import { placeIn } from './bucket-access.ts';
import type { Bucket } from './found-bucket.ts';
import { s3Error } from './s3-error.ts';
import { versionAsked } from './version.ts';

/** Throws NoSuchKey, NoSuchVersion. */
export const changeObject = async (
  ask: S3Ask,
  bucket: Bucket,
  change: (place: Place, meant: Meant) => Promise<ObjectRow>,
): Promise<ObjectRow> => {
  const place = placeIn(bucket, ask.key);
  const versionId = versionAsked(ask);
  try {
    return await change(place, { versionId, judged: await judgedObject(ask.caller, place, versionId) });
  } catch (cause) {
    if (!hasCode(cause, 'NOT_FOUND')) throw cause;
    throw s3Error(versionId === undefined ? 'NoSuchKey' : 'NoSuchVersion', undefined, {
      fields: { Key: ask.key },
    });
  }
};
