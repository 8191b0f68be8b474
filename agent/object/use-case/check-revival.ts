/** An old version that becomes current again brings its ACL, tags and expiry along, so it is checked like an upload that sets them. */
import { ShoalError } from '../../../proto/error.ts';
import type { Caller } from '../access/access-list.ts';
import { type Facts, factsOf } from '../bucket-policy/facts.ts';
import { type Context, checkNotDenied, expiryActions } from '../context.ts';
import { isPublicGrant } from '../model/acl-grant.ts';
import type { ObjectRow } from '../object-row.ts';
import type { Place } from '../place.ts';
import type { ContainerRow } from '../records.ts';

/** Throws FORBIDDEN if the bucket's policy or public access block forbids that upload. */
export const checkRevival = async (
  context: Context,
  { place, container }: { readonly place: Place; readonly container: ContainerRow },
  caller: Caller,
  { grants = [], tags, deleteAtSeconds }: ObjectRow,
): Promise<void> => {
  const { project } = place;
  const path = { project, container: place.container, object: place.name };
  const tagging = String(new URLSearchParams(tags)) || undefined;
  const input = (name: string): string | undefined => (name === 'x-amz-tagging' ? tagging : undefined);
  const facts = (_project: string, nowMs: number): Facts =>
    new Map([
      ...(caller.facts?.(project, nowMs) ?? []),
      ...factsOf({ principal: caller.principal, project, headers: {}, input, nowMs }),
    ]);
  const isShared = grants.some(({ to }) => !('project' in to && to.project === project));
  const actions = [
    's3:PutObject',
    ...(isShared ? ['s3:PutObjectAcl'] : []),
    ...(tagging ? ['s3:PutObjectTagging'] : []),
    ...(deleteAtSeconds === null ? [] : expiryActions(container)),
  ];
  for (const action of actions) await checkNotDenied(context, action, path, { ...caller, facts }, container);
  if (container.bucket?.publicAccess?.blockAcls && grants.some(isPublicGrant))
    throw new ShoalError('FORBIDDEN', 'Cannot restore a public version: the bucket has BlockPublicAcls');
};
