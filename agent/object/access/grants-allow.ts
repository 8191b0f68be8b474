/** Decides whether the grants of an S3 ACL give a caller a permission. */

import type { Principal } from '../../http/port.ts';
import type { BucketSettings } from '../container/bucket-settings.ts';
import { type AclGrant, type Group, isPublicGrant, type Permission } from './acl-grant.ts';

/** May the group do it, in a bucket with these settings? */
export const grantsAllowGroup = (
  settings: BucketSettings | undefined,
  permission: Permission,
  group: Group,
): boolean =>
  settings?.ownership !== 'BucketOwnerEnforced' &&
  settings?.grants?.some(
    (grant) =>
      (grant.permission === permission || grant.permission === 'FULL_CONTROL') &&
      'group' in grant.to &&
      grant.to.group === group,
  ) === true;

const isMeant = ({ to }: AclGrant, principal: Principal | undefined): boolean => {
  if ('project' in to) return principal?.scope.kind === 'project' && principal.scope.id === to.project;
  return to.group === 'AllUsers' || (to.group === 'AuthenticatedUsers' && principal !== undefined);
};

/** `settings`: those of the bucket may switch off all grants, or public ones. */
export const grantsAllow = (
  grants: readonly AclGrant[] | undefined,
  permission: Permission,
  principal: Principal | undefined,
  settings: BucketSettings | undefined,
): boolean =>
  grants !== undefined &&
  settings?.ownership !== 'BucketOwnerEnforced' &&
  grants.some(
    (grant) =>
      (grant.permission === permission || grant.permission === 'FULL_CONTROL') &&
      isMeant(grant, principal) &&
      !(settings?.publicAccess?.ignoreAcls && isPublicGrant(grant)),
  );
