/** What the requests of one multipart upload share: its id, its key, and the inputs with which it began. */
import { hasCode } from '../../../proto/error.ts';
import { factInputs } from '../bucket-policy/facts.ts';
import { isUnderPolicy } from '../context.ts';
import type { Opener, Seal } from '../seal.ts';
import type { Target } from '../use-case/store-object.ts';
import type { S3Ask, S3Context } from './ask.ts';
import { findBucket, openTarget, placeIn } from './bucket-access.ts';
import { inputOf, stating } from './caller.ts';
import type { Bucket } from './found-bucket.ts';
import { s3Error } from './s3-error.ts';
import type { Headers } from './sign/headers.ts';
import { checkSealKey, customerKeyOf, sealHeaders } from './sse.ts';
import { storageClassHeader } from './storage-class.ts';
import { taggingHeader } from './tags.ts';

export const uploadIdOf = ({ query }: S3Ask): string => query.get('uploadId') ?? '';

export const orNoUpload =
  (uploadId: string) =>
  (cause: unknown): never => {
    if (hasCode(cause, 'NOT_FOUND') && cause.details.s3 === undefined)
      throw s3Error('NoSuchUpload', undefined, { fields: { UploadId: uploadId } });
    throw cause;
  };

/** A part comes with the key of its upload. Throws InvalidRequest. */
export const openWith =
  (context: S3Context, { headers }: S3Ask) =>
  (seal: Seal | undefined): Opener | undefined => {
    const customer = customerKeyOf(headers);
    try {
      checkSealKey(context, seal, customer);
      return seal && context.seals.open(seal, customer?.key);
    } catch (cause) {
      throw s3Error(
        'InvalidRequest',
        'The provided encryption parameters did not match the ones used originally.',
        { cause },
      );
    }
  };

/** A key that comes must be the upload's. `isWanted`: an upload under a customer's key needs it. Throws InvalidRequest. */
export const checkUploadKey = (
  context: S3Context,
  ask: S3Ask,
  seal: Seal | undefined,
  isWanted = false,
): void => {
  if (customerKeyOf(ask.headers) || (isWanted && seal?.kind === 'customer')) openWith(context, ask)(seal);
};

/** Of CreateMultipartUpload. Parts cannot repeat them, so a policy's conditions see these for each. */
export const inputsToInherit = (ask: S3Ask): Headers =>
  Object.fromEntries(
    factInputs.flatMap((name) => {
      const value = inputOf(ask, name);
      return value === undefined ? [] : [[name, value]];
    }),
  );

/** A completion may be repeated, and an earlier release kept no inputs: then what is stored stands in for them. */
const inheritedInputs = async (
  { multiparts, objects }: S3Context,
  ask: S3Ask,
  bucket: Bucket,
): Promise<Headers> => {
  const place = placeIn(bucket, ask.key);
  const upload = await multiparts.get(place, uploadIdOf(ask)).catch((thrown) => {
    if (hasCode(thrown, 'NOT_FOUND')) return undefined;
    throw thrown;
  });
  if (upload?.inputs) return upload.inputs;
  const stored = upload ? { ...upload.facts, ...upload } : await objects.find(place);
  if (stored?.upload !== uploadIdOf(ask)) return {};
  return { ...sealHeaders(stored), ...storageClassHeader(stored), ...taggingHeader(stored.tags) };
};

/** `openTarget` for a part or a completion. */
export const openUpload = async (context: S3Context, ask: S3Ask): Promise<Target> => {
  const found = await findBucket(context, ask, ask.bucket);
  const asking = isUnderPolicy(ask.caller, found.row)
    ? stating(ask, await inheritedInputs(context, ask, found))
    : ask;
  return openTarget(context, asking, { found });
};
