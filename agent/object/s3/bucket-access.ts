/** Opening a bucket for a call: whose container it is, and whether the caller has what the operation needs. */

import { hasCode } from '../../../proto/error.ts';
import { isSuspended } from '../../identity/project-standing.ts';
import { isReseller } from '../access/access.ts';
import { placeOf } from '../context.ts';
import type { Asker } from '../model/asker.ts';
import type { BucketSettings } from '../model/bucket-settings.ts';
import type { Place } from '../place.ts';
import { accountKey, type ContainerRow } from '../records.ts';
import { aheadOf, type Target } from '../use-case/store-object.ts';
import { checkGrantees } from './acl-grantee.ts';
import { checkGrants, grantsAsked, isOwnersAcl } from './acl-request.ts';
import type { S3Ask, S3Context } from './ask.ts';
import type { Bucket } from './found-bucket.ts';
import { checkPermissions } from './permissions.ts';
import { s3Error } from './s3-error.ts';
import { versionAsked } from './version.ts';

export const noBucket = (name: string) =>
  s3Error('NoSuchBucket', undefined, { fields: { BucketName: name } });

/** The account of a caller with a key. */
export const ownProject = ({ principal }: Pick<S3Ask, 'principal'>): string | undefined =>
  principal?.scope.kind === 'project' ? principal.scope.id : undefined;

/** Throws AccessDenied for callers without an account. */
export const wantedProject = (ask: S3Ask): string => {
  const project = ownProject(ask);
  if (project === undefined) throw s3Error('AccessDenied');
  return project;
};

const find = async (
  { bucketNames, containers }: S3Context,
  name: string,
  own: string | undefined,
): Promise<Bucket | undefined> => {
  const mine = own === undefined ? undefined : await containers.find(own, name);
  if (own !== undefined && mine) return { name, project: own, row: mine };
  const project = await bucketNames.ownerOf(name);
  const row = project === undefined ? undefined : await containers.find(project, name);
  return project !== undefined && row ? { name, project, row } : undefined;
};

/** A caller may say whose the bucket must be: names are free again once their bucket is gone. Throws AccessDenied. */
export const checkOwner = ({ headers }: S3Ask, { project }: Bucket, isSource = false): void => {
  const expected = headers[isSource ? 'x-amz-source-expected-bucket-owner' : 'x-amz-expected-bucket-owner'];
  if (expected !== undefined && expected !== project) throw s3Error('AccessDenied');
};

/** Whoever may do what to it. Throws NoSuchBucket, and AccessDenied if its project is disabled or deleted. */
export const findBucket = async (
  context: S3Context,
  who: Pick<S3Ask, 'principal'> & Partial<Pick<S3Ask, 'trail'>>,
  name: string,
): Promise<Bucket> => {
  const bucket = await find(context, name, ownProject(who));
  if (!bucket) throw noBucket(name);
  who.trail?.buckets.set(name, bucket);
  if (!isReseller(who.principal) && isSuspended(await context.standingOf(bucket.project)))
    throw s3Error('AccessDenied');
  who.trail?.share.countVisitor(bucket.project);
  await who.trail?.share.waitForTurn();
  return bucket;
};

/** Throws NoSuchBucket, AccessDenied. */
export const openBucket = async (context: S3Context, ask: S3Ask): Promise<Bucket> => {
  const bucket = await findBucket(context, ask, ask.bucket);
  checkOwner(ask, bucket);
  await checkPermissions(context, ask, { bucket, key: ask.key, versionId: versionAsked(ask) });
  return bucket;
};

/** Changes what S3 keeps with the bucket, and `more` of its container. Throws NoSuchBucket. */
export const changeSettings = async (
  { containers }: S3Context,
  { project, name, row }: Bucket,
  change: (old: BucketSettings) => BucketSettings,
  more: Partial<Pick<ContainerRow, 'readList' | 'writeList'>> = {},
): Promise<void> => {
  await containers
    .update(project, name, (old) => {
      if (old?.id !== row.id) throw noBucket(name);
      return { ...more, bucket: { ...old.bucket, ...change(old.bucket ?? {}) } };
    })
    .catch((cause) => {
      if (hasCode(cause, 'NOT_FOUND') && cause.details.s3 === undefined) throw noBucket(name);
      throw cause;
    });
};

export const placeIn = ({ project, name, row }: Bucket, key: string, asker?: Asker): Place =>
  placeOf({ project, container: name, object: key }, row, asker);

interface TargetOptions {
  /** What is announced of a new object. */
  readonly bytes?: number | undefined;
  /** The request's bucket, if it was looked up already. */
  readonly found?: Bucket;
}

/**
 * A key that may be written, and what its account has to say about room. The bucket is mostly the caller's own, so what
 * else has to be read of it is read beside it.
 */
export const openTarget = async (
  context: S3Context,
  ask: S3Ask,
  { bytes, found }: TargetOptions = {},
): Promise<Target> => {
  const { accounts } = context.records;
  const own = ownProject(ask);
  const ownAccount = own === undefined ? undefined : accounts.get(own, accountKey);
  ownAccount?.catch(() => {});
  const path = own === undefined ? undefined : { project: own, container: ask.bucket, object: ask.key };
  const ahead = path && aheadOf(context, path, bytes);
  const bucket = found ?? (await findBucket(context, ask, ask.bucket));
  checkOwner(ask, bucket);
  await checkPermissions(context, ask, {
    bucket,
    key: ask.key,
  });
  const grants = grantsAsked(ask.headers);
  if (!isOwnersAcl(ask.headers, bucket.project === own)) checkGrants(grants, bucket.row.bucket);
  await checkGrantees(context, grants);
  const account = await (bucket.project === own ? ownAccount : accounts.get(bucket.project, accountKey));
  return { place: placeIn(bucket, ask.key, ask.caller.asker), container: bucket.row, account, ahead };
};
