/** Server groups: rules for which servers may share a host. */
import { Type } from 'typebox';
import { Count, call, Name, Since, Strict, Wrapped } from './schema.ts';
import { Versioned } from './versions.ts';

const Policy = Type.Union([
  Type.Enum(['affinity', 'anti-affinity']),
  Versioned({ since: 15 }, Type.Enum(['soft-affinity', 'soft-anti-affinity'])),
]);

const CreateGroup = Wrapped('server_group', {
  name: Name,
  policies: Type.Optional(
    Versioned({ until: 63, requiredSince: 1 }, Type.Array(Policy, { minItems: 1, maxItems: 1 })),
  ),
  policy: Type.Optional(Versioned({ since: 64, requiredSince: 64 }, Policy)),
  rules: Since(64, Type.Object({ max_server_per_host: Type.Optional(Count(1)) }, Strict)),
});

export const groupRoutes = {
  listServerGroups: call('listServerGroups', 'GET /os-server-groups', 'project'),
  createServerGroup: call('createServerGroup', 'POST /os-server-groups', 'member', { body: CreateGroup }),
  showServerGroup: call('showServerGroup', 'GET /os-server-groups/:groupId', 'project'),
  deleteServerGroup: call('deleteServerGroup', 'DELETE /os-server-groups/:groupId', 'member', {
    status: 204,
  }),
} as const;
