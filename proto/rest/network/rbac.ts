/** RBAC policies, which share a network with one project or with all. */
import { type Static, Type } from 'typebox';
import { each, Str } from '../answer.ts';

export const rbacActions = ['access_as_shared', 'access_as_external'] as const;
export type RbacAction = (typeof rbacActions)[number];

const closed = { additionalProperties: false };
const Id = Type.String({ minLength: 1, maxLength: 255 });

export const NewRbacPolicy = Type.Object(
  {
    object_type: Id,
    object_id: Id,
    action: Type.Enum(rbacActions),
    target_tenant: Id,
    project_id: Type.Optional(Id),
    tenant_id: Type.Optional(Id),
  },
  closed,
);
export type NewRbacPolicy = Static<typeof NewRbacPolicy>;

export const RbacPolicyChange = Type.Object({ target_tenant: Id }, closed);

export const RbacPolicy = Type.Object({
  ...each(Str, 'id', 'project_id', 'tenant_id', 'object_type', 'object_id', 'target_tenant'),
  action: Type.Enum(rbacActions),
});
