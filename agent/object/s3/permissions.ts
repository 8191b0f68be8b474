/** Checks a request against the permissions that its operation declares in `operations.ts`. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { hasRole } from '../../http/port.ts';
import { isOwner } from '../access/access.ts';
import { accountOwnerRoles, actsFor, grantsAllow } from '../access/grants-allow.ts';
import { checkAllowed, isUnrestricted } from '../context.ts';
import type { ObjectRow } from '../object-row.ts';
import { type ContainerRow, multipartKey } from '../records.ts';
import type { S3Ask, S3Context } from './ask.ts';
import { inputOf } from './caller.ts';
import { isAsked } from './inputs.ts';
import type { Need, Secret } from './operation.ts';
import { s3Error } from './s3-error.ts';

/** What permissions are checked on. */
export interface Resource {
  /** Of an account, the name is ''. A bucket that is about to be made has no row. */
  readonly bucket: { readonly project: string; readonly name: string; readonly row?: ContainerRow };
  readonly key: string;
  readonly versionId?: string | undefined;
  readonly isSource?: boolean;
  /** Asked for only if the object's ACL decides. */
  readonly row?: () => Promise<ObjectRow>;
}

const isGranted = async (
  { caller }: S3Ask,
  { on, grant }: Need,
  { bucket, row }: Resource,
): Promise<boolean> => {
  if (!grant) return false;
  const settings = bucket.row?.bucket;
  const object = on === 'bucket' ? undefined : await row?.();
  const owner = settings?.ownership === 'BucketOwnerEnforced' ? undefined : object?.owner;
  // In the bucket's own project the caller's role has decided already.
  if (owner !== undefined && owner !== bucket.project && actsFor(owner, grant, caller.principal)) return true;
  const grants = on === 'bucket' ? settings?.grants : object?.grants;
  if (!grantsAllow(grants, grant, caller.principal, settings)) return false;
  caller.usedList?.();
  return true;
};

const isInitiator = async (
  { records }: S3Context,
  { principal, query }: S3Ask,
  { isInitiators, use }: Need,
  { bucket, key }: Resource,
): Promise<boolean> => {
  if (!isInitiators || !principal || !bucket.row) return false;
  if (use === 'writeObject' && !hasRole(principal, ...accountOwnerRoles)) return false;
  const upload = await records.multiparts.get(bucket.row.id, multipartKey(key, query.get('uploadId') ?? ''));
  return upload?.initiator?.id === principal.user.id;
};

const withoutAcls = (row: ContainerRow): ContainerRow => ({
  ...row,
  readList: '',
  writeList: '',
  bucket: { ...row.bucket, grants: undefined },
});

/** Undefined: the caller has it. A grant may allow what policies and roles do not, but a denial has the last word. */
const refusalOf = async (
  context: S3Context,
  ask: S3Ask,
  need: Need,
  resource: Resource,
): Promise<ShoalError | undefined> => {
  const { bucket, key, versionId } = resource;
  const { project, name: container, row } = bucket;
  if (need.isOwnersOnly && !isOwner(ask.principal, project))
    return new ShoalError('FORBIDDEN', 'Only the owner may');
  const target =
    need.on === 'bucket' ? { project, container } : { project, container, object: key, versionId };
  // The ACLs of a bucket or container cover only current objects.
  const rules = row?.versions && versionId !== undefined && need.on !== 'bucket' ? withoutAcls(row) : row;
  const action = (versionId === undefined ? undefined : need.versionAction) ?? need.action;
  try {
    await checkAllowed(context, need.use, target, { ...ask.caller, action }, rules);
    return undefined;
  } catch (thrown) {
    if (!hasCode(thrown, 'NOT_AUTHENTICATED', 'FORBIDDEN')) throw thrown;
    if (thrown.details.isDenied === true) return thrown;
    if (await isGranted(ask, need, resource)) return undefined;
    return (await isInitiator(context, ask, need, resource)) ? undefined : thrown;
  }
};

const isNeeded = (ask: S3Ask, { on, when, reveals }: Need, { isSource = false }: Resource): boolean =>
  reveals === undefined &&
  (on === 'source') === isSource &&
  (when?.some((input) => isAsked(input, inputOf(ask, input))) ?? true);

/** Returns at the request's turn, where the operator bounds how often. Throws AccessDenied, SlowDown. */
export const checkPermissions = async (context: S3Context, ask: S3Ask, resource: Resource): Promise<void> => {
  const { project, name: container, row } = resource.bucket;
  const { needs } = ask.operation;
  if (!isUnrestricted(ask.caller, project, row))
    for (const need of needs) {
      const cause = isNeeded(ask, need, resource) ? await refusalOf(context, ask, need, resource) : undefined;
      if (cause) throw s3Error('AccessDenied', undefined, { cause });
    }
  if (ask.method === 'GET' || ask.method === 'HEAD' || resource.isSource) return;
  await context.rates.take(resource.key === '' ? 'writeContainer' : 'writeObject', { project, container });
};

/** May the answer tell this? */
export const mayKnow = async (
  context: S3Context,
  ask: S3Ask,
  secret: Secret,
  resource: Resource,
): Promise<boolean> => {
  const need = ask.operation.needs.find(({ reveals }) => reveals === secret);
  return need !== undefined && (await refusalOf(context, ask, need, resource)) === undefined;
};
